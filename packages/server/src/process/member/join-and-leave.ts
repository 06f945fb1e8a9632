import { ApiError, apiError, apiErrorText } from "@kvorum/api";
import { pause } from "@kvorum/base";
import type { MemberParts } from "../../boot/open-member.ts";
import { removeJoinNote } from "../../data-dir/join-note.ts";
import type { Consensus } from "../../replication/consensus/consensus.ts";
import type { LeaderTransfer } from "../../replication/consensus/leadership/leader-transfer.ts";
import { callerFor } from "../../replication/membership/conf-changes.ts";
import { correctPeerUrls } from "../../replication/membership/correct-peer-urls.ts";
import { awaitFounders, promoteSelf } from "../../replication/membership/join/finish-join.ts";
import { Sponsor } from "../../replication/membership/join/sponsor.ts";
import { joinTiming } from "../../replication/membership/join/waiting.ts";
import { isLastVoter } from "../../replication/membership/last-voter.ts";
import type { MembershipParts } from "../../replication/membership/wire-membership.ts";
import type { PendingJump } from "./pending-jump.ts";

interface Wiring extends MembershipParts {
  readonly consensus: Consensus;
  readonly transfer: LeaderTransfer;
  readonly jump: Pick<PendingJump, "isPending">;
}

/** The changes of the membership that no operator asks for: joining, admitting and leaving. */
export class JoinAndLeave {
  /** Undefined without --join. */
  readonly sponsor: Sponsor | undefined;
  readonly #parts: MemberParts;
  readonly #wiring: Wiring;
  readonly #stopping = new AbortController();
  /** Undefined without --join, and if the member had finished its join before this start. */
  readonly #note: MemberParts["joinNote"];
  /** Set from a call of `leave` on, unless it fails. */
  #onLeft: (() => void) | undefined;

  constructor(parts: MemberParts, wiring: Wiring) {
    const { options, joinNote } = parts;
    this.#parts = parts;
    this.#wiring = wiring;
    this.#note = options.joinUrls && joinNote;
    const founderUrls = () => (options.phase.isBefore("ready") && this.#note?.founderUrls) || [];
    const own = { member: options, founderUrls, signal: this.#stopping.signal };
    this.sponsor = options.joinUrls && new Sponsor({ ...parts, ...wiring, ...own });
  }

  /**
   * Publishes the member, and resolves when it may serve. A joiner publishes only as a voter: a
   * learner that has published is taken for one that stays a learner.
   */
  async finishJoin(publish: () => Promise<void>): Promise<void> {
    const { options, disk, cluster, joinNote } = this.#parts;
    const { signal } = this.#stopping;
    const parts = { ...this.#wiring, member: options, cluster, signal };
    await correctPeerUrls(parts);
    options.phase.enter("promoting");
    if (this.#note?.staysLearner === false) await promoteSelf(parts);
    await publish();
    await awaitFounders(parts, this.#note?.founderUrls ?? []);
    if (joinNote) await removeJoinNote({ fs: options.fs, dataDir: disk.dataDir });
  }

  /**
   * Removes this member from its cluster, and resolves when it should stop.
   * @throws Error if it is the last voter; ApiError if the cluster refuses or does not respond
   */
  async leave(): Promise<void> {
    this.#refuseLastVoter();
    const { promise: left, resolve } = Promise.withResolvers<void>();
    this.#onLeft = resolve;
    try {
      // A follower may never get the entry, and only hear that it was removed.
      await Promise.race([left, this.#proposeRemoval()]);
      await left;
    } catch (error) {
      this.#onLeft = undefined;
      // The others may have left meanwhile.
      this.#refuseLastVoter();
      throw error;
    }
  }

  /** Call it when the member has been removed. @returns whether `leave` has asked for that */
  removed(): boolean {
    this.#onLeft?.();
    return this.#onLeft !== undefined;
  }

  stop(): void {
    this.#stopping.abort(apiError("stopped"));
  }

  #refuseLastVoter(): void {
    if (isLastVoter(this.#wiring.consensus.node.id, this.#parts.cluster.voters()))
      throw new Error("the last voter can't leave its cluster: stop it instead");
  }

  async #proposeRemoval(): Promise<void> {
    const { consensus, transfer, membership } = this.#wiring;
    const { clock } = this.#parts.options;
    const caller = callerFor(clock, consensus.requestTimeoutMs);
    await transfer.handOver();
    for (;;) {
      this.#stopping.signal.throwIfAborted();
      try {
        return void (await membership.remove(consensus.node.id, caller));
      } catch (error) {
        // --strict-reconfig-check counts a member only once it has been connected for a while.
        const mayPass = error instanceof ApiError && error.message === apiErrorText("unhealthy");
        if (!mayPass || caller.cancelled) throw error;
      }
      await pause(clock, joinTiming.retryMs, this.#stopping.signal);
    }
  }
}
