import { ApiError, apiError, apiErrorText } from "@kvorum/api";
import { hexId, pause } from "@kvorum/base";
import type { MemberParts } from "../../boot/open-member.ts";
import { removeJoinNote } from "../../data-dir/join-note.ts";
import { markToSetAside } from "../../data-dir/set-aside.ts";
import type { Consensus } from "../../replication/consensus/consensus.ts";
import type { LeaderTransfer } from "../../replication/consensus/leadership/leader-transfer.ts";
import { callerFor } from "../../replication/membership/conf-changes.ts";
import { correctPeerUrls } from "../../replication/membership/correct-peer-urls.ts";
import { findSuccessor } from "../../replication/membership/join/find-successor.ts";
import { awaitFounders, promoteSelf } from "../../replication/membership/join/finish-join.ts";
import { Sponsor } from "../../replication/membership/join/sponsor.ts";
import { joinTiming } from "../../replication/membership/join/waiting.ts";
import { isLastVoter } from "../../replication/membership/last-voter.ts";
import type { MembershipParts } from "../../replication/membership/wire-membership.ts";
import { StartAgain } from "../../shared/start-error.ts";
import type { PendingJump } from "./pending-jump.ts";

interface Wiring extends MembershipParts {
  readonly consensus: Consensus;
  readonly transfer: LeaderTransfer;
  readonly jump: Pick<PendingJump, "isPending">;
}

const REJOINING =
  "another id has taken this member's place, as after a late mount; it moves its old data aside, " +
  "where they may be deleted, and joins anew";
const NOT_REJOINING = "another id has taken this member's place, and it can't join by itself";
const HIDDEN_DATA =
  "if the volume was mounted late, that id's data are below the mount point, and the cluster may " +
  "need them for a quorum: unmount the volume and start this member. Otherwise empty the data directory";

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
  #rejoining: Promise<void> | undefined;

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

  /**
   * Call it when the member hears that it was removed. If it has --join and does not serve yet, it
   * may have replaced itself. Its start then begins again, with its data moved aside.
   * @param otherwise is called later, if that is not proven
   * @returns false if the member must end at once
   */
  rejoinsIfReplaced(otherwise: () => void): boolean {
    const { joinUrls, forceNewCluster, phase, onFault } = this.#parts.options;
    if (joinUrls && !forceNewCluster && phase.isBefore("ready"))
      this.#rejoining ??= this.#rejoin(otherwise).catch(onFault);
    return this.#rejoining !== undefined;
  }

  stop(): void {
    this.#stopping.abort(apiError("stopped"));
  }

  /** @throws StartAgain */
  async #rejoin(otherwise: () => void): Promise<void> {
    const { options, disk, cluster, history: applied } = this.#parts;
    const { fs, clock, logger, joinUrls = [] } = options;
    const { dataDir, log } = disk;
    const { signal } = this.#stopping;
    const { memberId: id, clusterId } = log;
    const history = applied.index > log.history.index ? applied.build() : log.history;
    const known = [...cluster.members().flatMap(({ peerUrls }) => peerUrls), ...joinUrls];
    const urls = [...new Set(known).difference(new Set(options.advertisePeerUrls))];
    const successor = await findSuccessor({
      member: options,
      id,
      clusterId,
      history,
      urls,
      signal,
    });
    const isMovable = !(await fs.isElsewhere?.(dataDir.engineDirectory));
    if (signal.aborted) return;
    if (successor === undefined) return otherwise();
    const fields = { "local-member-id": hexId(id), "successor-id": hexId(successor.id) };
    const reason = successor.doubt ?? (isMovable ? undefined : "its store is a link or a mount");
    if (reason !== undefined) {
      logger.warn(NOT_REJOINING, { ...fields, reason, remedy: HIDDEN_DATA });
      return otherwise();
    }
    const path = await markToSetAside(fs, dataDir, clock.wallMs());
    logger.warn(REJOINING, { ...fields, "old-data": path });
    throw new StartAgain("this member was replaced, and joins anew");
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
