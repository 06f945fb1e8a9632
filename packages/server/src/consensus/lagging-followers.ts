import { hexId, type LogIndex, type MemberId } from "@kvorum/base";
import type { RaftStatus } from "@kvorum/raft";
import { serverLimits } from "../limits.js";
import type { MemberOptions } from "../member-options.js";

export interface LaggingFollowersOptions {
  readonly member: Pick<
    MemberOptions,
    "clock" | "logger" | "snapshotCountEntries" | "snapshotCatchUpEntries"
  >;
  readonly status: () => Pick<RaftStatus, "progress" | "firstIndex" | "lastIndex">;
  readonly isConnected: (id: MemberId) => boolean;
}

interface Lag {
  /** Entries by which the follower may be behind. */
  readonly entriesMax: number;
  readonly match: LogIndex;
  /** Since when it is known to stand at `match`. */
  readonly sinceMs: number;
}

/**
 * Followers that are working through entries which the leader is about to drop. Without them they
 * would need the whole store; and while a large one travels, more entries gather than a follower takes
 * before the next compaction of the log, so it would need the store again and again.
 *
 * The log stays for them until they stand still or fall much further behind, which bounds its length.
 */
export class LaggingFollowers {
  readonly #options: LaggingFollowersOptions;
  #lags = new Map<MemberId, Lag>();

  constructor(options: LaggingFollowersOptions) {
    this.#options = options;
  }

  /** How far the log may be compacted, `wanted` at most. The caller does so. */
  spare(wanted: LogIndex): LogIndex {
    const { member, status } = this.#options;
    const { progress, firstIndex, lastIndex } = status();
    const lags = new Map<MemberId, Lag>();
    for (const [id, { match }] of progress) {
      if (match >= wanted || match < firstIndex - 1) continue;
      const behind = lastIndex - match;
      const lag = this.#lagOf(id, { match, behind });
      if (lag === undefined) continue;
      const fields = { "remote-peer-id": hexId(id), "entries-behind": behind };
      const isStalled = member.clock.nowMs() - lag.sinceMs >= serverLimits.lagStandstillMs;
      if (isStalled || behind > lag.entriesMax) {
        const reason = isStalled ? "it takes no entries" : "it is slower than the cluster's writes";
        member.logger.warn("a follower will need a snapshot", { ...fields, reason });
        continue;
      }
      member.logger.info("keeping the log for a follower that is behind", fields);
      lags.set(id, lag);
    }
    this.#lags = lags;
    return Math.min(wanted, ...[...lags.values()].map(({ match }) => match));
  }

  /** Undefined for one that is away, unless it was seen catching up: it may be starting again. */
  #lagOf(
    id: MemberId,
    { match, behind }: { readonly match: LogIndex; readonly behind: number },
  ): Lag | undefined {
    const { member, isConnected } = this.#options;
    const sinceMs = member.clock.nowMs();
    const known = this.#lags.get(id);
    if (known !== undefined) return known.match === match ? known : { ...known, match, sinceMs };
    if (!isConnected(id)) return undefined;
    const usualEntries = member.snapshotCountEntries + member.snapshotCatchUpEntries;
    const entriesMax = serverLimits.lagGrowthMax * Math.max(behind, usualEntries);
    return { entriesMax, match, sinceMs };
  }
}
