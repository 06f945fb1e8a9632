// Step 3 of the start (ARCHITECTURE.md): reads the WAL of a member that doesn't run, and changes
// nothing. The repair and the offline tools read a WAL in the same way.

import type { FileSystem, LogIndex, MemberId, Term } from "@kvorum/base";
import { decodeConfChange, type Entry, EntryType, type HardState } from "@kvorum/raft";
import { type DataDirPaths, dataDirPaths } from "../data-dir-paths.ts";
import { decodeHistory, type History, historyFrom } from "../history/history.ts";
import { StorageError } from "../storage-error.ts";
import type { Position } from "../stores/position.ts";
import { hasReceived } from "../stores/received-marks.ts";
import { findHistoryMark } from "../wal/history-mark.ts";
import type { LoadingBound } from "../wal/loaded-entries.ts";
import { endOf, type WalEnd } from "../wal/open-log.ts";
import {
  type CollectedWal,
  collectWal,
  hasWal,
  type ReadWalOptions,
  readOutline,
  type WalOutline,
} from "../wal/read-wal.ts";
import { EMPTY_HARD_STATE, type WalMetadata, type WalSnapshot } from "../wal/records.ts";

/** What a WAL holds from one of its snapshot records on. A damaged WAL is read up to the damage. */
export interface WalSummary {
  /** Undefined only if there is `damage`. */
  readonly ids: WalMetadata | undefined;
  readonly hardState: HardState;
  /** The committed snapshot records of the segments that were read, oldest first. */
  readonly snapshots: readonly WalSnapshot[];
  /** The newest leader's snapshot that is recorded, has arrived whole, and is beyond the store. */
  readonly received: LogIndex | undefined;
  /** The snapshot record that the entries follow. */
  readonly start: WalSnapshot;
  /** The last entry, committed or not; the index of `start` if a snapshot has replaced the entries. */
  readonly lastIndex: LogIndex;
  /** Undefined before `start` and after `lastIndex`. */
  readonly termAt: (index: LogIndex) => Term | undefined;
  /** The voters at `start`, or the member that the first entry adds. */
  readonly firstMembers: readonly MemberId[];
  /** Up to `lastIndex`, without sums. */
  readonly history: History;
  /** The history that the WAL has last saved. */
  readonly savedHistory: History | undefined;
  /** The path of the file which says that the WAL's store records its history. */
  readonly historyMark: string | undefined;
  /** Whether this WAL is in --wal-dir, and the data directory has another. */
  readonly hidesAnother: boolean;
  /** Undefined only if there is `damage`. */
  readonly end: WalEnd | undefined;
  /** The first reason why the WAL could not be read to its end. A torn tail is no damage. */
  readonly damage: StorageError | undefined;
  /** Whether the damage is a missing WAL, a corrupt record or a failed read, rather than a gap. */
  readonly isUnreadable: boolean;
}

/** A summary with the entries, which may take much memory. */
export interface SummarizedWal extends WalSummary {
  /** From `start` to `lastIndex`. The normal ones have data only as far as `loading` allows. */
  readonly entries: readonly Entry[];
  /** For `Wal.open`, which then need not read the WAL again. */
  readonly collected: CollectedWal | undefined;
}

export interface WalLocation {
  readonly fs: FileSystem;
  readonly dataDir: DataDirPaths;
}

export interface SummaryOptions extends Pick<ReadWalOptions, "zerosFrom"> {
  /** The store's applied index. */
  readonly applied: LogIndex;
  /** How much of the entries' data stays in memory. Default: none. */
  readonly loading?: Omit<LoadingBound, "applied">;
  /** Sees each entry after the start with its data, also one that a later leader replaces. */
  readonly onEntry?: (entry: Entry) => void;
  /**
   * Chooses the record to start from. By default it is the newest one that the store covers, or
   * that of a `received` snapshot. If this is given, received snapshots are ignored.
   */
  readonly chooseStart?: (snapshots: readonly WalSnapshot[]) => WalSnapshot | undefined;
  /** Leaves the entries out of `history`, since a WAL of etcd may have some that can't be decoded. */
  readonly skipsHistory?: boolean;
  /** From a caller that has read it already. */
  readonly outline?: WalOutline;
}

/** Reads the WAL as far as it concerns a store. What is wrong with the WAL is returned as `damage`. */
export async function summarizeWal(
  location: WalLocation,
  options: SummaryOptions,
): Promise<SummarizedWal> {
  const { fs, dataDir } = location;
  const { chooseStart, loading } = options;
  const directory = dataDir.walDirectory;
  let damage: StorageError | undefined;
  const onCorruption = (error: unknown): undefined => {
    if (!(error instanceof StorageError)) throw error;
    damage ??= error;
  };
  const outline =
    options.outline ??
    (await readOutline(fs, directory, options.applied, onCorruption).catch(onCorruption));
  const isOutlineDamaged = damage !== undefined;
  const snapshots = outline?.snapshots ?? [];
  const received = chooseStart ? undefined : await newestReceived(location, snapshots, options);
  const applied = received ?? options.applied;
  const start = chooseStart?.(snapshots) ?? startFor(snapshots, applied) ?? { index: 0, term: 0 };
  const history = historyFrom(outline?.history, start);
  const collected =
    outline &&
    (await collectWal({
      fs,
      directory,
      snapshot: start,
      zerosFrom: options.zerosFrom,
      loading: loading ? { ...loading, applied } : { applied: Infinity, bytesMax: 0 },
      onCorruption,
      onEntry(entry) {
        options.onEntry?.(entry);
        if (!options.skipsHistory) history.append(entry);
      },
    }).catch(onCorruption));
  const { metadata, hardState = EMPTY_HARD_STATE, replacedBy } = collected?.content ?? {};
  const entries = collected && replacedBy === undefined ? collected.content.entries : [];
  const lastIndex = start.index + entries.length;
  history.cutTo(lastIndex);
  return {
    ids: metadata,
    hardState,
    snapshots,
    received,
    start,
    lastIndex,
    termAt: termsOf(start, entries),
    firstMembers: firstMembersOf(start, entries[0]),
    history: history.build(Math.max(hardState.commit, applied)),
    savedHistory: outline?.history && decodeHistory(outline.history),
    historyMark: outline && (await findHistoryMark(fs, directory)),
    hidesAnother: await hidesAnotherWal(location),
    end: collected && endOf(collected, directory),
    damage,
    isUnreadable: isOutlineDamaged || damage?.code === "IO",
    entries,
    collected,
  };
}

/**
 * The newest snapshot record that a store at `applied` covers. That need not be the last record,
 * since etcd may record a snapshot of its own after a leader's newer one.
 */
export function startFor(
  snapshots: readonly WalSnapshot[],
  applied: LogIndex,
): WalSnapshot | undefined {
  const covered = snapshots.filter((snapshot) => snapshot.index <= applied);
  return covered.sort((left, right) => left.term - right.term || left.index - right.index).at(-1);
}

/** The highest index of a committed snapshot record, which may be ahead of the store. */
export function newestSnapshotIndex({ snapshots }: Pick<WalSummary, "snapshots">): LogIndex {
  return Math.max(0, ...snapshots.map(({ index }) => index));
}

/** Not always that of the newest record: after a crash another leader may have sent an older one. */
async function newestReceived(
  location: WalLocation,
  snapshots: readonly WalSnapshot[],
  { applied }: SummaryOptions,
): Promise<LogIndex | undefined> {
  for (const { index } of snapshots.toSorted((left, right) => right.index - left.index)) {
    if (index > applied && (await hasReceived(location, index))) return index;
  }
  return undefined;
}

/** The function keeps only the first entry of each term in memory. */
function termsOf(start: Position, entries: readonly Entry[]): WalSummary["termAt"] {
  const lastIndex = start.index + entries.length;
  const firsts = [start];
  for (const { index, term } of entries) {
    if (term !== firsts.at(-1)!.term) firsts.push({ index, term });
  }
  return (index) =>
    index > lastIndex ? undefined : firsts.findLast((first) => first.index <= index)?.term;
}

function firstMembersOf({ confState }: WalSnapshot, first: Entry | undefined): readonly MemberId[] {
  if (confState !== undefined && confState.voters.length > 0) return confState.voters;
  if (first?.index !== 1 || first.type !== EntryType.ConfChange) return [];
  const change = decodeConfChange(first.type, first.data);
  return change !== undefined && "nodeId" in change ? [change.nodeId] : [];
}

async function hidesAnotherWal({ fs, dataDir }: WalLocation): Promise<boolean> {
  const own = dataDirPaths(dataDir.path).walDirectory;
  if (own === dataDir.walDirectory || !(await hasWal(fs, own))) return false;
  // Equal modification times mean the same directory, even if it is reached by another path.
  return (await fs.stat(own))?.modifiedMs !== (await fs.stat(dataDir.walDirectory))?.modifiedMs;
}
