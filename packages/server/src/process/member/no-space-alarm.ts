import { etcdserverpb, ProposalField } from "@kvorum/api";
import type { MemberId } from "@kvorum/base";
import type { Proposer } from "../../replication/consensus/proposals/proposer.js";

const { AlarmRequest, AlarmRequest_AlarmAction, AlarmType } = etcdserverpb;

/** Raises NOSPACE for this member through the Raft log, one proposal at a time. */
export class NoSpaceAlarm {
  readonly #proposer: Proposer;
  readonly #request: Uint8Array;
  /** Callbacks that wait for the pending proposal; undefined if none is pending. */
  #waiting: (() => void)[] | undefined;

  constructor(proposer: Proposer, memberID: MemberId) {
    this.#proposer = proposer;
    const alarm = AlarmType.NOSPACE;
    const action = AlarmRequest_AlarmAction.ACTIVATE;
    this.#request = AlarmRequest.encode({ action, memberID, alarm }).finish();
  }

  /**
   * Call when the quota is exceeded. The alarm is raised once the proposal is applied.
   * @param settled called then, or when the proposal has failed
   */
  raise(settled?: () => void): void {
    const isProposed = this.#waiting !== undefined;
    this.#waiting ??= [];
    const waiting = this.#waiting;
    if (settled !== undefined) waiting.push(settled);
    if (isProposed) return;
    const done = () => {
      this.#waiting = undefined;
      for (const each of waiting) each();
    };
    try {
      const owner = { applied: done, failed: done, endsWithTerm: true };
      this.#proposer.propose(ProposalField.alarm, this.#request, owner);
    } catch {
      // Stopping or overloaded: the next write over the quota raises it again.
      done();
    }
  }
}
