import type { LogIndex, Term, Timer } from "@kvorum/base";
import type { ConfState, RawNode, Snapshot } from "@kvorum/raft";
import {
  decodeMembership,
  type SnapMembership,
} from "../../../data-dir/snap-files/membership-json.ts";
import type { SnapStore } from "../../../data-dir/snap-files/snap-store.ts";
import type { Wal } from "../../../data-dir/wal/wal.ts";
import { serverLimits } from "../../../shared/limits.ts";
import type { ReplicationOptions } from "../../replication-options.ts";

export interface LogCompactorOptions {
  readonly member: ReplicationOptions;
  readonly node: RawNode;
  readonly wal: Wal;
  readonly snaps: SnapStore;
  /** False if the engine loses its data on exit: the next start then needs the whole WAL. */
  readonly isPersistent: boolean;
  /** The last entry of --force-new-cluster, or 0. A member that lacks it gets a snapshot. */
  readonly forcedIndex: LogIndex;
  /** True while a member that is getting, or just got, a snapshot needs the entries after it. */
  readonly isLogNeeded: () => boolean;
  /** How far to compact, at most to `wanted`, without stranding a follower that is catching up. */
  readonly spareFollowers: (wanted: LogIndex) => LogIndex;
  /** The size of the store's records, in WAL segments. */
  readonly storeSegments: () => number;
  /** Bytes of the proposals that the member keeps until they are applied. */
  readonly proposedBytes: () => number;
  /** Makes all that is applied durable in the engine. */
  readonly flush: () => Promise<void>;
  readonly applied: () => { readonly index: LogIndex; readonly term: Term };
  readonly confState: () => ConfState;
  readonly membership: () => SnapMembership;
}

/** What the disk and the quota leave to the WAL. */
export interface WalBound {
  /** The size at which a segment is cut. */
  readonly segmentBytes: number;
  /** Set while the WAL is too large: how many of its newest segments may stay. */
  readonly keptSegments: number | undefined;
}

/**
 * Compacts the Raft log and the WAL. Every `snapshotCountEntries` applied entries, the engine's
 * content becomes the snapshot (a WAL record and a small .snap file), and older entries and
 * segments may be dropped.
 *
 * A start reads the WAL from the last snapshot on, so large or very many entries trigger extra
 * snapshots in between. Until a restart these keep the entries that followers could use, as far as
 * sending them is cheaper than sending the store. If the WAL itself is in memory, they drop the
 * entries that no member is known to lack.
 *
 * Crash rule: the record is written, and the WAL released, only up to an index that the engine has
 * durably committed.
 *
 * Between snapshots, entries are dropped from memory early; their segments are kept for followers.
 *
 * All of this yields to the WAL's bound in bytes. A follower that needed more gets a snapshot.
 */
export class LogCompactor {
  readonly #options: LogCompactorOptions;
  readonly #purgeTimer: Timer;
  #snapshotIndex: LogIndex;
  /** The target index of a compaction that is waiting for a snapshot transfer; 0 if none. */
  #dueTo = 0;
  /** The index of the last snapshot, not counting those triggered by a long log. */
  #countedIndex: LogIndex;
  /** What `#trim` has compacted up to. */
  #trimmedTo: LogIndex;
  /** Segments that snapshots have made obsolete since the last purge. */
  #unpurgedSegments = 0;
  #running: Promise<void> | undefined;
  /** The index of the last snapshot from which a start is sure to read. */
  #startIndex: LogIndex;
  /** What `applied` was last told. It is behind the store's position while a snapshot is installed. */
  #appliedIndex: LogIndex | undefined;

  constructor(options: LogCompactorOptions, snapshotIndex: LogIndex) {
    this.#options = options;
    this.#snapshotIndex = snapshotIndex;
    this.#countedIndex = snapshotIndex;
    this.#trimmedTo = snapshotIndex;
    this.#startIndex = snapshotIndex;
    this.#purgeTimer = options.member.clock.every(serverLimits.purgeMs, () => this.#purge());
    this.#dropForced(options.node.appliedIndex);
  }

  /** Called after each batch of applied entries. */
  applied(index: LogIndex): void {
    const { member, node, wal, isPersistent } = this.#options;
    this.#appliedIndex = index;
    const unneeded = node.isLeader ? Math.min(index, node.matchedByAll) : index;
    node.unload(serverLimits.logTailBytesMax, unneeded);
    // A leader's entries share memory with its proposals. Reading them back would double it.
    const sharedBytes = node.isLeader ? this.#options.proposedBytes() : 0;
    node.unload(serverLimits.logMemoryBytesMax + sharedBytes);
    node.unload(0, index - serverLimits.logMemoryEntriesMax);
    this.#dropForced(index);
    if (!isPersistent && !member.isEphemeral) return;
    this.#trim(index);
    if (this.#dueTo > 0 && !this.#options.isLogNeeded()) this.#compact();
    if (this.#running !== undefined) return;
    const isCountReached = index - this.#countedIndex > member.snapshotCountEntries;
    const segmentsMax = member.isEphemeral ? 1 : serverLimits.snapshotSegments;
    const isLong =
      wal.segmentsBetween(this.#snapshotIndex, index) >= segmentsMax ||
      index - this.#snapshotIndex > serverLimits.snapshotEntriesMax;
    if (!isCountReached && !isLong) return;
    this.#run(this.#snapshot(isCountReached));
  }

  /** Called after each measurement of the disk. */
  bound({ segmentBytes, keptSegments }: WalBound): void {
    const { member, wal, isPersistent, applied } = this.#options;
    if (member.isEphemeral) return;
    wal.segmentBytesMax = segmentBytes;
    if (keptSegments === undefined || !isPersistent || this.#running !== undefined) return;
    if (applied().index === this.#appliedIndex) this.#run(this.#shrink(keptSegments));
  }

  /** Resolves when nothing is being written any more. */
  async stop(): Promise<void> {
    this.#purgeTimer.clear();
    await this.#running;
  }

  /**
   * Saves the file and the WAL record of a leader's snapshot. First waits for any local snapshot in
   * progress, whose record is older and must not come after the leader's.
   */
  async saveReceived({ metadata, data }: Snapshot): Promise<void> {
    const { wal, snaps } = this.#options;
    const { index, term, confState } = metadata;
    while (this.#running !== undefined) await this.#running;
    this.#snapshotIndex = index;
    this.#countedIndex = index;
    this.#dueTo = 0;
    await snaps.save({ index, term, confState, ...decodeMembership(data) });
    await wal.saveSnapshot({ index, term, confState });
  }

  /** Releases the WAL up to `index`, which the engine must already hold. */
  release(index: LogIndex): void {
    this.#startIndex = Math.max(this.#startIndex, index);
    this.#options.wal.releaseTo(index);
  }

  #run(work: Promise<void>): void {
    this.#running = work
      .catch((error: unknown) => this.#options.member.onFault(error))
      .finally(() => {
        this.#running = undefined;
      });
  }

  /** Drops the applied entries before the newest segments, whichever follower needs them. */
  async #shrink(keptSegments: number): Promise<void> {
    const { node, wal, applied } = this.#options;
    const { index } = applied();
    const before = wal.indexBeforeSegments(keptSegments, index - 1);
    if (before > 0) {
      // `releaseTo` frees a segment only for an index that is beyond the first entry of the next.
      const isSnapshotOld = this.#startIndex <= before + 1 && this.#snapshotIndex < index;
      if (isSnapshotOld) await this.#snapshot(false);
      node.compact(Math.min(before + 1, node.appliedIndex));
      wal.releaseTo(Math.min(this.#startIndex, node.unloaded?.first ?? index));
    }
    this.#purge(keptSegments);
  }

  /** No peer may get a forced start's revision jump as an entry, since etcd can't apply it. */
  #dropForced(applied: LogIndex): void {
    const { node, forcedIndex } = this.#options;
    if (forcedIndex > 0 && applied >= forcedIndex) node.compact(forcedIndex);
  }

  /** Drops entries that every member has, but keeps the newest for a member that may join. */
  #trim(applied: LogIndex): void {
    const { member, node } = this.#options;
    const compactTo = Math.min(applied - member.snapshotCatchUpEntries, node.matchedByAll);
    if (compactTo < this.#trimmedTo + serverLimits.logTrimEntries) return;
    this.#trimmedTo = compactTo;
    node.compact(compactTo);
  }

  async #snapshot(isCountReached: boolean): Promise<void> {
    const { member, node, wal, snaps, flush, applied } = this.#options;
    const { index, term } = applied();
    const confState = this.#options.confState();
    // Taken together with the position, before anything else is applied.
    const membership = this.#options.membership();
    member.logger.info("triggering snapshot", {
      "local-member-applied-index": index,
      "local-member-snapshot-index": this.#snapshotIndex,
      "local-member-snapshot-count": member.snapshotCountEntries,
    });
    await flush();
    await snaps.save({ index, term, confState, ...membership });
    // If a write is slow, the WAL may not yet record that `index` is committed. A start then needs
    // the previous snapshot record, so its segments are kept until the next snapshot.
    const isAhead = index > wal.commitIndex;
    await wal.saveSnapshot({ index, term, confState });
    this.#unpurgedSegments += wal.segmentsBetween(this.#snapshotIndex, index);
    this.#snapshotIndex = index;
    member.logger.info("saved snapshot to disk", { "snapshot-index": index });
    if (isCountReached) this.#countedIndex = index;
    const byBytes = wal.indexBeforeSegments(this.#catchUpSegments(), index);
    if (isCountReached) this.#compactTo(Math.max(byBytes, index - member.snapshotCatchUpEntries));
    // If the WAL is in memory too, large entries are not kept for a member that might join later.
    else if (member.isEphemeral)
      node.compact(node.isLeader ? Math.min(index, node.matchedByAll) : index);
    else if (byBytes > 0) this.#compactTo(Math.max(byBytes, this.#dueTo));
    // A start needs no entries before `index`, but followers may, and some are only on disk.
    if (!isAhead) {
      this.#startIndex = index;
      wal.releaseTo(Math.min(index, node.unloaded?.first ?? index));
    }
    // A heavy load would add gigabytes before the timer's next purge.
    const isPiledUp = this.#unpurgedSegments >= serverLimits.snapshotSegments;
    if (member.isEphemeral || !isCountReached || isPiledUp) this.#purge();
  }

  /** How many WAL segments are kept for followers to catch up from. */
  #catchUpSegments(): number {
    const { member, storeSegments } = this.#options;
    const { catchUpSegmentsMin, catchUpEntriesOfSegment } = serverLimits;
    const asked = Math.ceil(member.snapshotCatchUpEntries / catchUpEntriesOfSegment);
    return Math.max(catchUpSegmentsMin, asked, storeSegments());
  }

  #compactTo(index: LogIndex): void {
    const { member, isLogNeeded } = this.#options;
    this.#dueTo = index;
    if (isLogNeeded()) member.logger.info("skip compaction since there is an inflight snapshot");
    else this.#compact();
  }

  #compact(): void {
    const { node, spareFollowers } = this.#options;
    if (this.#dueTo > 0) node.compact(spareFollowers(this.#dueTo));
    this.#dueTo = 0;
  }

  #purge(keptSegments = Number.POSITIVE_INFINITY): void {
    const { wal, snaps, member } = this.#options;
    this.#unpurgedSegments = 0;
    // An operator who keeps more files than the default has planned the disk for them.
    const isRaised = member.walsMax > serverLimits.walsDefault;
    const keptMax = isRaised ? member.walsMax : Math.min(member.walsMax, keptSegments);
    const walsMax = member.isEphemeral ? 1 : keptMax;
    const purged = [wal.purge(walsMax), snaps.purge(member.snapshotsMax)];
    Promise.all(purged).catch((error: unknown) =>
      member.logger.warn("failed to purge old files of the log", { error: String(error) }),
    );
  }
}
