import { WireReader } from "@kvorum/api";
import type { FileSystem, LogIndex, Term } from "@kvorum/base";
import type { Entry, HardState } from "@kvorum/raft";
import { decodeEntry } from "../codec/decode-entry.ts";
import { fromSystemError, StorageError } from "../storage-error.ts";
import { LoadedEntries, type LoadingBound } from "./loaded-entries.ts";
import {
  decodeHardState,
  decodeMetadata,
  decodeWalSnapshot,
  EMPTY_HARD_STATE,
  historyInHardState,
  RecordType,
  type WalMetadata,
  type WalRecord,
  type WalSnapshot,
} from "./records.ts";
import { type ScanEnd, type ScanOptions, scanSegments } from "./scan.ts";
import { type SegmentName, segmentsAmong } from "./segment-name.ts";

/** Where reading starts: a snapshot that was saved, or index 0 and term 0 for the whole WAL. */
export interface WalStart {
  readonly index: LogIndex;
  readonly term: Term;
}

export interface WalContent {
  readonly metadata: WalMetadata;
  /** The last one; all zero when none was ever written. */
  readonly hardState: HardState;
  /** The entries after the start, without a gap or any that a later leader replaced. */
  readonly entries: Entry[];
  /** Normal entries up to here have no data, as `loading` asked for; 0 for none. */
  readonly unloadedTo: LogIndex;
  /** The snapshot records of the segments read whose index is committed, oldest first. */
  readonly snapshots: readonly WalSnapshot[];
  /**
   * A committed snapshot that the entries don't lead to: it came from a leader, and the entries up
   * to its index are missing or were never committed. They must not be applied.
   */
  readonly replacedBy: WalSnapshot | undefined;
}

export interface ReadWalOptions extends Pick<ScanOptions, "zerosFrom"> {
  readonly fs: FileSystem;
  readonly directory: string;
  readonly snapshot: WalStart;
  readonly loading?: LoadingBound;
  /** Sees each entry after the start with its data, also one that a later leader replaces. */
  readonly onEntry?: (entry: Entry) => void;
  /** If given, it takes the error of a corrupt WAL, and what precedes the corruption is read. */
  readonly onCorruption?: ScanOptions["onCorruption"];
}

/**
 * Reads a WAL without changing it, for tools; a torn tail is left out. The process that writes the
 * WAL may run meanwhile.
 * @throws StorageError "NOT_FOUND" when the WAL doesn't know the snapshot, and what `collectWal`
 * throws
 */
export async function readWal(options: ReadWalOptions): Promise<WalContent> {
  const { content, knowsSnapshot } = await collectWal(options);
  if (!knowsSnapshot) {
    const { index, term } = options.snapshot;
    const message = `wal: snapshot not found: ${options.directory} has no record of a snapshot`;
    throw new StorageError("NOT_FOUND", `${message} at index ${index}, term ${term}`);
  }
  return content;
}

/** What a start needs to know before it reads the entries. */
export interface WalOutline {
  /** The snapshot records whose index is committed, oldest first: those that a start may begin from. */
  readonly snapshots: readonly WalSnapshot[];
  /** What `Wal.saveHistory` was last given, if the segments read have it. */
  readonly history: Uint8Array | undefined;
}

/** The `snapshots` of `readOutline`. */
export async function readValidSnapshots(
  fs: FileSystem,
  directory: string,
  index: LogIndex = 0,
): Promise<readonly WalSnapshot[]> {
  return (await readOutline(fs, directory, index)).snapshots;
}

/**
 * Segments are read from the newest back, as far as a start from a record at or below `index`
 * reads them, so that segments that only await their purge cost a start nothing. Without `index`
 * the whole WAL is read. A torn tail is left out.
 */
export async function readOutline(
  fs: FileSystem,
  directory: string,
  index: LogIndex = 0,
  onCorruption?: ScanOptions["onCorruption"],
): Promise<WalOutline> {
  const reading = { fs, directory, onCorruption };
  const segments = await listSegments(fs, directory);
  let found: readonly WalSnapshot[] = [];
  let commit: LogIndex | undefined;
  const valid = () => found.filter((snapshot) => snapshot.index <= (commit ?? 0));
  let newer: ScanEnd | undefined;
  let history: Uint8Array | undefined;
  for (let i = segments.length - 1; i >= 0; i--) {
    const summary = await summarize(reading, segments.slice(i, i + 1));
    const { snapshots, hardState, end } = summary;
    history ??= summary.history;
    const fits = newer === undefined || (end.torn === undefined && end.crc === newer.headCrc);
    // Read alone, any segment may seem to have a torn tail. Reading it with the later ones reports
    // the corruption.
    if (!fits) await summarize(reading, segments.slice(i));
    newer = end;
    // Every segment repeats the commit index at its head, so the newest one knows it.
    commit ??= hardState?.commit;
    found = [...snapshots, ...found];
    // Finding such a record is not enough: etcd may write it after that of a leader's newer snapshot.
    const first = segments[i]!.index;
    if (index > 0 && valid().some((each) => first <= each.index && each.index <= index)) break;
  }
  return { snapshots: valid(), history };
}

interface Summary extends WalOutline {
  /** The last one. */
  readonly hardState: HardState | undefined;
  readonly end: ScanEnd;
}

async function summarize(
  reading: Pick<ScanOptions, "fs" | "directory" | "onCorruption">,
  segments: readonly SegmentName[],
): Promise<Summary> {
  let hardState: HardState | undefined;
  let history: Uint8Array | undefined;
  const snapshots: WalSnapshot[] = [];
  const end = await scanSegments({
    ...reading,
    segments,
    reusesMemory: true,
    onRecord: ({ type, data }) => {
      if (type === RecordType.Snapshot) snapshots.push(decodeWalSnapshot(data));
      if (type !== RecordType.State) return;
      hardState = decodeHardState(data);
      history = historyInHardState(data) ?? history;
    },
  });
  return { snapshots, history, hardState, end };
}

/** True when `directory` holds a WAL. */
export async function hasWal(fs: FileSystem, directory: string): Promise<boolean> {
  return (await namesIn(fs, directory)).some((name) => name.endsWith(".wal"));
}

/** The directory's entries; none if it doesn't exist. */
async function namesIn(fs: FileSystem, directory: string): Promise<string[]> {
  try {
    return (await fs.stat(directory))?.isDirectory ? await fs.list(directory) : [];
  } catch (cause) {
    throw fromSystemError(cause, "list", directory);
  }
}

export interface CollectedWal {
  readonly content: WalContent;
  readonly end: ScanEnd;
  /** The segments that were read. Appends go to the last one. */
  readonly segments: readonly SegmentName[];
  /** The last index. The next segment is named after this index plus one. */
  readonly lastIndex: LogIndex;
  readonly knowsSnapshot: boolean;
}

/** @throws StorageError "CORRUPT" | "NOT_FOUND" | "SNAPSHOT_MISMATCH" | "IO" */
export async function collectWal(options: ReadWalOptions): Promise<CollectedWal> {
  const { fs, directory, snapshot, onCorruption } = options;
  const listed = await listSegments(fs, directory);
  const segments = withoutGap(segmentsFrom(listed, snapshot.index, directory), options);
  const collector = new Collector(options);
  const end = await scanSegments({
    fs,
    directory,
    segments,
    refusesHoles: true,
    zerosFrom: options.zerosFrom,
    onCorruption,
    onRecord: (record) => collector.add(record),
  });
  return {
    content: collector.finish(directory),
    end,
    segments,
    lastIndex: collector.lastIndex,
    knowsSnapshot: collector.knowsSnapshot,
  };
}

/** In order. @throws StorageError "NOT_FOUND" when there is none */
export async function listSegments(fs: FileSystem, directory: string): Promise<SegmentName[]> {
  const segments = segmentsAmong(await namesIn(fs, directory));
  if (segments.length === 0) {
    throw new StorageError("NOT_FOUND", `wal: file not found: no segment in ${directory}`);
  }
  return segments;
}

/** The segments from the last one that can hold the entry after the snapshot. */
function segmentsFrom(
  segments: readonly SegmentName[],
  index: LogIndex,
  directory: string,
): SegmentName[] {
  const first = segments.findLastIndex((segment) => segment.index <= index);
  if (first >= 0) return segments.slice(first);
  const message = `wal: file not found which matches the snapshot index '${index}'`;
  const advice = `the first segment of ${directory} is ${segments[0]!.name}`;
  throw new StorageError("NOT_FOUND", `${message}: ${advice}`, { path: directory });
}

function withoutGap(
  segments: SegmentName[],
  { directory, onCorruption }: ReadWalOptions,
): SegmentName[] {
  for (const [i, segment] of segments.entries()) {
    const previous = segments[i - 1];
    if (previous === undefined || previous.sequence + 1 === segment.sequence) continue;
    const message =
      `wal: file sequence numbers do not increase continuously in ${directory}: ` +
      `${segment.name} follows ${previous.name}`;
    const remedy = "put the missing segments back";
    const error = new StorageError("CORRUPT", message, { path: directory, remedy });
    if (onCorruption === undefined) throw error;
    onCorruption(error);
    return segments.slice(0, i);
  }
  return segments;
}

class Collector {
  readonly #start: WalStart;
  readonly #entries: LoadedEntries;
  readonly #onEntry: ReadWalOptions["onEntry"];
  readonly #snapshots: WalSnapshot[] = [];
  /** Snapshots after the start that the entries before their record did not lead to. */
  #unreached: WalSnapshot[] = [];
  #metadata: WalMetadata | undefined;
  #metadataBytes: Uint8Array | undefined;
  #hardState = EMPTY_HARD_STATE;
  #lastEntryIndex = 0;
  /** Where the log ends for etcd, which ignores a truncation at or below the start. */
  #etcdLastIndex = 0;
  /** Term of the entry at the start's index, or of the snapshot that replaced it. */
  #termAtStart: Term | undefined;
  #newestSnapshotIndex: number;
  /**
   * An error unless the right record follows. A leader's snapshot that was recorded but never
   * committed keeps its record, and after --force-new-cluster its index gets another term.
   */
  #mismatch: StorageError | undefined;
  knowsSnapshot = false;

  constructor({ snapshot: start, loading, onEntry }: ReadWalOptions) {
    this.#onEntry = onEntry;
    this.#start = start;
    this.#entries = new LoadedEntries(loading);
    this.#newestSnapshotIndex = start.index;
  }

  get lastIndex(): LogIndex {
    return Math.max(this.#lastEntryIndex, this.#newestSnapshotIndex);
  }

  add({ type, data }: WalRecord): void {
    if (type === RecordType.Entry) this.#addEntry(decodeEntry(new WireReader(data)));
    else if (type === RecordType.State) this.#hardState = decodeHardState(data);
    else if (type === RecordType.Metadata) this.#addMetadata(data);
    else if (type === RecordType.Snapshot) this.#addSnapshot(decodeWalSnapshot(data));
    else
      throw new StorageError(
        "CORRUPT",
        `unexpected block type ${type}: written by a newer version?`,
      );
  }

  finish(directory: string): WalContent {
    if (this.#mismatch !== undefined) throw this.#mismatch;
    const { commit } = this.#hardState;
    if (this.#metadata === undefined) {
      const message = `${directory} has no metadata record, which opens every segment`;
      throw new StorageError("CORRUPT", message, { path: directory });
    }
    return {
      metadata: this.#metadata,
      hardState: this.#hardState,
      entries: this.#entries.list,
      unloadedTo: this.#entries.unloadedTo,
      snapshots: this.#snapshots.filter((snapshot) => snapshot.index <= commit),
      replacedBy: this.#unreached.findLast((snapshot) => snapshot.index <= commit),
    };
  }

  #addEntry(entry: Entry): void {
    this.#lastEntryIndex = entry.index;
    // The log goes on below such a snapshot only if a crash kept it from being committed.
    if (this.#unreached.length > 0)
      this.#unreached = this.#unreached.filter(({ index }) => index < entry.index);
    if (entry.index <= this.#start.index) {
      this.#termAtStart = entry.index === this.#start.index ? entry.term : undefined;
      this.#entries.cut(0);
      return;
    }
    const position = entry.index - this.#start.index - 1;
    const entries = this.#entries;
    if (position > entries.list.length) {
      const first = this.#start.index + entries.list.length + 1;
      if (entry.index <= this.#etcdLastIndex + 1) throw revived({ first, last: entry.index - 1 });
      const { index, term } = this.#start;
      throw new StorageError(
        "CORRUPT",
        `wal: slice bounds out of range, snapshot[Index: ${index}, Term: ${term}], ` +
          `current entry[Index: ${entry.index}, Term: ${entry.term}], len(ents): ${entries.list.length}: ` +
          "entries are missing before it",
      );
    }
    // A new leader's entry replaces the one of the same index and all that followed it.
    if (position < entries.list.length) entries.cut(position);
    this.#etcdLastIndex = entry.index;
    this.#onEntry?.(entry);
    entries.add(entry, this.#hardState.commit);
  }

  #addMetadata(data: Uint8Array): void {
    if (this.#metadataBytes !== undefined && Buffer.compare(this.#metadataBytes, data) !== 0) {
      const message = "wal: conflicting metadata found: the segment is another member's";
      throw new StorageError("CORRUPT", message);
    }
    this.#metadataBytes = data;
    this.#metadata = decodeMetadata(data);
  }

  #addSnapshot(snapshot: WalSnapshot): void {
    const { index, term } = this.#start;
    if (snapshot.index === index) {
      if (snapshot.term !== term) {
        this.#mismatch = new StorageError(
          "SNAPSHOT_MISMATCH",
          `wal: snapshot mismatch: index ${index} has term ${snapshot.term} here, ` +
            `term ${term} was asked for`,
        );
        if (this.knowsSnapshot) throw this.#mismatch;
        return;
      }
      this.#mismatch = undefined;
      this.knowsSnapshot = true;
      // A leader's snapshot replaced the whole log. The entries after its index were never
      // committed. If kept, they would make the log seem newer than the snapshot in an election.
      if (this.#termAtStart !== term) this.#entries.cut(0);
      this.#termAtStart = term;
    } else if (snapshot.index > index) {
      const logged = this.#entries.list[snapshot.index - index - 1];
      if (logged?.term !== snapshot.term) this.#unreached.push(snapshot);
    }
    this.#newestSnapshotIndex = Math.max(this.#newestSnapshotIndex, snapshot.index);
    this.#snapshots.push(snapshot);
  }
}

/** Only etcd appends after entries that were replaced (etcd-io/etcd#22442). */
function revived({ first, last }: Readonly<Record<"first" | "last", LogIndex>>): StorageError {
  return new StorageError(
    "CORRUPT",
    `etcd has revived the replaced entries ${first} to ${last}, so it may have applied writes that ` +
      "were never acknowledged. To adopt the data as they are, first run etcd once with " +
      "--snapshot-count 1",
  );
}
