import { etcdserverpb, ProposalField } from "@kvorum/api";
import { type Clock, hexId, type MemberId, messageOf, rethrowInvariant } from "@kvorum/base";
import { spaceLimits } from "../../operations/space/limits.ts";
import type { Consensus } from "../../replication/consensus/consensus.ts";
import { proposeOnce } from "../../replication/consensus/proposals/propose-once.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { QUOTA_USER } from "../../state-machine/quota.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";

const { AlarmRequest, AlarmRequest_AlarmAction: Action, AlarmType } = etcdserverpb;

interface NoSpaceAlarmOptions {
  readonly id: MemberId;
  readonly opened: Pick<OpenedStore, "alarms">;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly isConnected: (id: MemberId) => boolean;
}

/** Raises and ends the automatic NOSPACE through the Raft log, one proposal at a time. */
export class NoSpaceAlarm {
  readonly #consensus: Pick<Consensus, "proposer" | "reads">;
  readonly #options: NoSpaceAlarmOptions;
  readonly #alarm: etcdserverpb.AlarmMember;
  /** Callbacks that wait for the pending proposal; undefined if none is pending. */
  #waiting: (() => void)[] | undefined;
  #isEnding = false;
  #isCatchingUp = false;
  /** Since when each other member with an automatic alarm has been seen to be away. */
  #absentSinceMs = new Map<MemberId, number>();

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
      const request = AlarmRequest.encode({ ...this.#alarm, action: Action.ACTIVATE }).finish();
      this.#consensus.proposer.propose(ProposalField.alarm, request, owner, QUOTA_USER);
    } catch {
      // Stopping or overloaded: the next write over the quota raises it again.
      done();
    }
  }

  /**
   * Raises the alarm if `isNeeded` still says so when the member has applied all that is committed
   * now. A member that catches up passes through sizes that later compactions undo.
   */
  raiseOnceCaughtUp(isNeeded: () => boolean): void {
    if (this.#isCatchingUp) return;
    this.#isCatchingUp = true;
    // After a failure, the next write over the quota tries again.
    const failed = () => {
      this.#isCatchingUp = false;
    };
    const ready = () => {
      this.#isCatchingUp = false;
      if (isNeeded()) this.raise();
    };
    this.#consensus.reads.wait({ ready, failed, isProbe: true });
  }

  /**
   * Ends an automatic alarm whose cause is gone: the member's own if it has space, or that of a
   * member that is away or removed. If that one returns and is still full, it raises it again.
   * @throws InvariantError; any other failure is logged
   */
  async check({ hasSpace }: { readonly hasSpace: boolean }): Promise<void> {
    const { id, opened, clock, isConnected } = this.#options;
    const nowMs = clock.nowMs();
    const absent = opened.alarms
      .list(AlarmType.NOSPACE)
      .filter((alarm) => opened.alarms.isAutomatic(alarm))
      .filter(({ memberID }) => memberID !== id && !isConnected(memberID))
      .map(({ memberID }) => [memberID, this.#absentSinceMs.get(memberID) ?? nowMs] as const);
    this.#absentSinceMs = new Map(absent);
    const [away] = absent.find(([, sinceMs]) => nowMs - sinceMs >= spaceLimits.absentMs) ?? [];
    if (hasSpace && this.isOwn) await this.#end(id, () => true);
    else if (away !== undefined) await this.#end(away, () => !isConnected(away));
  }

  async #end(memberID: MemberId, isStillDue: () => boolean): Promise<void> {
    if (this.#isEnding) return;
    const { proposer, reads } = this.#consensus;
    const { id, opened, logger } = this.#options;
    const alarm = { memberID, alarm: AlarmType.NOSPACE };
    const propose = (action: etcdserverpb.AlarmRequest_AlarmAction) =>
      proposeOnce(
        proposer,
        ProposalField.alarm,
        AlarmRequest.encode({ ...alarm, action }).finish(),
      );
    this.#isEnding = true;
    try {
      await new Promise<void>((ready, failed) => reads.wait({ ready, failed, isProbe: true }));
      if (!opened.alarms.isAutomatic(alarm) || !isStillDue()) return;
      const ended = await propose(Action.DEACTIVATE);
      if (ended.kind !== "alarm" || ended.alarms.length === 0) return;
      // An operator may have raised it just before. The entry can't have a condition for that,
      // since etcd members would not apply the condition.
      if (!ended.wasAutomatic) await propose(Action.ACTIVATE);
      else if (memberID === id)
        logger.info("the store has space again, so this member has ended its alarm NOSPACE");
      else
        logger.info("ended the alarm NOSPACE of an absent member", {
          "member-id": hexId(memberID),
        });
    } catch (error) {
      rethrowInvariant(error);
      logger.warn("failed to end the alarm NOSPACE", { error: messageOf(error) });
    } finally {
      this.#isEnding = false;
    }
  }
}
