import { hexId, type LogIndex, type MemberId } from "@kvorum/base";
import type { Progress, RaftStatus } from "@kvorum/raft";
import { serverLimits } from "../../../shared/limits.ts";
import type { ReplicationOptions } from "../../replication-options.ts";

export interface LaggingFollowersOptions {
  readonly member: Pick<
    ReplicationOptions,
    "clock" | "logger" | "snapshotCountEntries" | "snapshotCatchUpEntries"
  >;
  readonly status: () => Pick<RaftStatus, "progress" | "firstIndex" | "lastIndex">;
  readonly isConnected: (id: MemberId) => boolean;
  /** The disk space used by the WAL after `index`, rounded up to whole segments. */
  readonly logBytesAfter: (index: LogIndex) => number;
  /** The store's size before any compression, since the WAL has none. */
  readonly storeBytes: () => number;
}

/** A follower that was seen catching up. */
interface Lag {
  /** How many entries it may fall behind. */
  readonly entriesMax: number;
  readonly position: LogIndex;
  /** When it was first seen at `position`. */
  readonly sinceMs: number;
}

/**
 * Holds back log compaction for followers that lack entries which the leader is about to drop, and
 * would then need the whole store. The log is kept, within a limit, for two kinds of follower:
 *
 * - A follower that is catching up, until it stalls or falls much further behind. While a large
 *   store is being sent, more entries accumulate than the follower can take before the next
 *   compaction, so it would need the store again and again.
 * - Any other follower, while what it lacks is small relative to the store. A restart then costs no
 *   snapshot.
 */
export class LaggingFollowers {
  readonly #options: LaggingFollowersOptions;
  /** The followers that the last compaction spared; the value is undefined if one is away. */
  #spared = new Map<MemberId, Lag | undefined>();

  constructor(options: LaggingFollowersOptions) {
    this.#options = options;
  }

  /** Returns how far the Raft log may be compacted, at most `wanted`. The caller must do so. */
  spare(wanted: LogIndex): LogIndex {
    const { logger } = this.#options.member;
    const { progress, firstIndex, lastIndex } = this.#options.status();
    const before = this.#spared;
    this.#spared = new Map();
    let allowed = wanted;
    for (const [id, follower] of progress) {
      const position = this.#positionOf(follower, firstIndex);
      if (position === undefined || position >= wanted) continue;
      const behind = lastIndex - position;
      const lag = this.#lagOf(id, before.get(id), { position, behind });
      const reason = this.#isCheap(position) ? undefined : this.#whyHopeless(lag, behind);
      const fields = { "remote-peer-id": hexId(id), "entries-behind": behind };
      if (reason === undefined) {
        logger.info("keeping the log for a follower that is behind", fields);
        this.#spared.set(id, lag);
        allowed = Math.min(allowed, position);
      } else if (before.has(id)) {
        logger.warn("a follower will need a snapshot", { ...fields, reason });
      }
    }
    return allowed;
  }

  /** The index after which a follower needs the log; undefined if that part is already gone. */
  #positionOf({ state, match, next }: Progress, firstIndex: LogIndex): LogIndex | undefined {
    const position = state === "replicate" ? match : next - 1;
    if (position < firstIndex - 1) return undefined;
    if (match > 0) return position;
    // The follower has not responded to this leader yet, so `position` is only a guess: probing
    // starts at the end of the log that the leader had when it was elected.
    return Math.max(firstIndex - 1, position - this.#options.member.snapshotCatchUpEntries);
  }

  /** Undefined if the follower is away, unless it was seen catching up: it may be restarting. */
  #lagOf(
    id: MemberId,
    known: Lag | undefined,
    { position, behind }: { readonly position: LogIndex; readonly behind: number },
  ): Lag | undefined {
    const { member, isConnected } = this.#options;
    if (known?.position === position) return known;
    const sinceMs = member.clock.nowMs();
    if (known !== undefined) return { ...known, position, sinceMs };
    if (!isConnected(id)) return undefined;
    const usualEntries = member.snapshotCountEntries + member.snapshotCatchUpEntries;
    const entriesMax = serverLimits.lagGrowthMax * Math.max(behind, usualEntries);
    return { entriesMax, position, sinceMs };
  }

  #isCheap(position: LogIndex): boolean {
    const { logBytesAfter, storeBytes } = this.#options;
    return logBytesAfter(position) <= serverLimits.lagStoreShare * storeBytes();
  }

  /** Undefined for a follower that may yet catch up. */
  #whyHopeless(lag: Lag | undefined, behind: number): string | undefined {
    if (lag === undefined) return "it is away";
    const standingMs = this.#options.member.clock.nowMs() - lag.sinceMs;
    if (standingMs >= serverLimits.lagStandstillMs) return "it takes no entries";
    return behind > lag.entriesMax ? "it is slower than the cluster's writes" : undefined;
  }
}
