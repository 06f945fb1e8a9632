import { etcdserverpb, ProposalField } from "@kvorum/api";
import { type MemberId, messageOf, rethrowInvariant } from "@kvorum/base";
import type { Consensus } from "../../replication/consensus/consensus.ts";
import { proposeOnce } from "../../replication/consensus/proposals/propose-once.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { QUOTA_USER } from "../../state-machine/quota.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";

const { AlarmRequest, AlarmRequest_AlarmAction: Action, AlarmType } = etcdserverpb;

interface NoSpaceAlarmOptions {
  readonly id: MemberId;
  readonly opened: Pick<OpenedStore, "alarms">;
  readonly logger: Logger;
}

/** Raises and ends NOSPACE for this member through the Raft log, one proposal at a time. */
export class NoSpaceAlarm {
  readonly #consensus: Pick<Consensus, "proposer" | "reads">;
  readonly #options: NoSpaceAlarmOptions;
  readonly #alarm: etcdserverpb.AlarmMember;
  /** Callbacks that wait for the pending proposal; undefined if none is pending. */
  #waiting: (() => void)[] | undefined;
  #isEnding = false;

  constructor(consensus: Pick<Consensus, "proposer" | "reads">, options: NoSpaceAlarmOptions) {
    this.#consensus = consensus;
    this.#options = options;
    this.#alarm = { memberID: options.id, alarm: AlarmType.NOSPACE };
  }

  /** Whether the alarm is raised for this member, and no operator has raised it too. */
  get isOwn(): boolean {
    return this.#options.opened.alarms.isAutomatic(this.#alarm);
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
      const request = this.#request(Action.ACTIVATE);
      this.#consensus.proposer.propose(ProposalField.alarm, request, owner, QUOTA_USER);
    } catch {
      // Stopping or overloaded: the next write over the quota raises it again.
      done();
    }
  }

  /**
   * Call while the store has enough space. Ends the alarm if it is the member's own.
   * @throws InvariantError; any other failure is logged
   */
  async end(): Promise<void> {
    if (this.#isEnding || !this.isOwn) return;
    const { proposer, reads } = this.#consensus;
    const { logger } = this.#options;
    const propose = (action: etcdserverpb.AlarmRequest_AlarmAction) =>
      proposeOnce(proposer, ProposalField.alarm, this.#request(action));
    this.#isEnding = true;
    try {
      await new Promise<void>((ready, failed) => reads.wait({ ready, failed, isProbe: true }));
      if (!this.isOwn) return;
      const ended = await propose(Action.DEACTIVATE);
      if (ended.kind !== "alarm" || ended.alarms.length === 0) return;
      // An operator may have raised it just before. The entry can't have a condition for that,
      // since etcd members would not apply the condition.
      if (!ended.wasAutomatic) await propose(Action.ACTIVATE);
      else logger.info("the store has space again, so this member has ended its alarm NOSPACE");
    } catch (error) {
      rethrowInvariant(error);
      logger.warn("failed to end the alarm NOSPACE", { error: messageOf(error) });
    } finally {
      this.#isEnding = false;
    }
  }

  #request(action: etcdserverpb.AlarmRequest_AlarmAction): Uint8Array {
    return AlarmRequest.encode({ ...this.#alarm, action }).finish();
  }
}
