import { type ApiError, apiErrorName, etcdserverpb, ProposalField } from "@kvorum/api";
import type { MemberId } from "@kvorum/base";
import type { Proposer } from "../../replication/consensus/proposals/proposer.js";
import type { ProposalOwner } from "../../state-machine/apply/pending-proposals.js";
import type { Alarms } from "../../state-machine/store/alarms.js";

const { AlarmRequest, AlarmRequest_AlarmAction, AlarmType } = etcdserverpb;

/** Raises NOSPACE for this member through the Raft log, one proposal at a time. */
export class NoSpaceAlarm {
  readonly #proposer: Proposer;
  readonly #alarms: Alarms;
  readonly #request: Uint8Array;
  /** Callbacks that wait for the pending proposal; undefined if none is pending. */
  #waiting: (() => void)[] | undefined;

  constructor(proposer: Proposer, alarms: Alarms, memberID: MemberId) {
    this.#alarms = alarms;
    this.#proposer = proposer;
    const alarm = AlarmType.NOSPACE;
    const action = AlarmRequest_AlarmAction.ACTIVATE;
    this.#request = AlarmRequest.encode({ action, memberID, alarm }).finish();
  }

  /**
   * Tells the owner that its entry was refused. A refusal for lack of space waits until the alarm
   * is raised, so that a script that lists the alarms next finds it. Source: etcd's
   * applyEntryNormal.
   */
  refuse(owner: ProposalOwner, error: ApiError): void {
    const isNew = apiErrorName(error.message) === "noSpace" && !this.#alarms.has(AlarmType.NOSPACE);
    if (isNew) this.raise(() => owner.failed(error));
    else owner.failed(error);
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
