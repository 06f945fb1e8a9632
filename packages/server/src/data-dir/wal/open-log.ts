import { join } from "node:path";
import { type Clock, type File, type FileSystem, type LogIndex, syncNames } from "@kvorum/base";
import type { Entry, HardState } from "@kvorum/raft";
import { MEMBER_FILES } from "../data-dir-paths.ts";
import { SEGMENT_BYTES, ZERO_AT_START_BYTES } from "../limits.ts";
import { fromSystemError, StorageError } from "../storage-error.ts";
import { HISTORY_MARK_NAME, removeHistoryMark } from "./history-mark.ts";
import type { LoadingBound } from "./loaded-entries.ts";
import { mayPreallocate } from "./may-preallocate.ts";
import {
  type CollectedWal,
  collectWal,
  hasWal,
  type WalContent,
  type WalStart,
} from "./read-wal.ts";
import { RecordEncoder } from "./record-encoder.ts";
import {
  EMPTY_HARD_STATE,
  encodeMetadata,
  encodeWalSnapshot,
  isEmptyHardState,
  RecordType,
  type WalMetadata,
  type WalSnapshot,
} from "./records.ts";
import { type Repair, repairTornTail } from "./repair.ts";
import { corruptLog } from "./scan.ts";
import { createSegmentFile, fillWithZeros } from "./segment-file.ts";
import { type SegmentName, segmentName } from "./segment-name.ts";
import { PREPARED_NAME, removePrepared } from "./segment-pipeline.ts";

export interface WalOptions {
  readonly fs: FileSystem;
  readonly directory: string;
  /** False gives up durability for speed (etcd's --unsafe-no-fsync). True when absent. */
  readonly isDurable?: boolean;
  /** The engine needs no disk space, so preallocation leaves it less. False when absent. */
  readonly isEngineVolatile?: boolean;
  /** For tests; `SEGMENT_BYTES` when absent. */
  readonly segmentBytes?: number;
  /** Called after every durable write with its duration and its records' bytes, for the metrics. */
  readonly onWritten?: (durationMs: number, bytes: number) => void;
  /** Needed when `onWritten` is given, and for sleeping between the steps of a removal. */
  readonly clock?: Clock;
}

export interface CreateWalOptions extends WalOptions {
  readonly metadata: WalMetadata;
  /**
   * The initial entries, from index 1, and hard state. They are written as part of the creation, so
   * a start that finds a WAL finds them too. None when absent.
   */
  readonly initial?: {
    readonly hardState: HardState;
    readonly entries: readonly Entry[];
    /** A record that follows them. */
    readonly snapshot?: WalSnapshot;
  };
}

export interface OpenWalOptions extends WalOptions {
  readonly snapshot: WalStart;
  /** When absent, the data of all entries is loaded. */
  readonly loading?: LoadingBound;
  /** What `collectWal` has just read from `snapshot` on. When absent, the WAL is read now. */
  readonly collected?: CollectedWal | undefined;
}

/** The end of the WAL, where appending continues. */
export interface LogEnd {
  readonly metadataBytes: Uint8Array;
  readonly segments: readonly SegmentName[];
  readonly tail: File;
  readonly position: number;
  /** The end of the zero-filled part of the tail. */
  readonly zeroedEnd: number;
  readonly crc: number;
  readonly lastIndex: LogIndex;
  readonly hardState: HardState;
}

/**
 * Writes the first segment under a temporary name and renames it, so that a WAL is there whole or
 * not at all. The directory itself is never replaced: it may be a link or a mount.
 */
export async function createLog(options: CreateWalOptions): Promise<LogEnd> {
  const { fs, directory } = options;
  try {
    await requireNoLog(fs, directory);
    return await createInPlace(options);
  } catch (cause) {
    throw fromSystemError(cause, "create the log in", directory);
  }
}

/** Whether a file may be in a directory that gets a new WAL. A fresh volume has lost+found. */
export function isNoLogData(name: string): boolean {
  if (name.startsWith(MEMBER_FILES.replaced)) return true;
  return name === HISTORY_MARK_NAME || /^(lock|lost\+found)$|\.(tmp|broken)$/.test(name);
}

async function requireNoLog(fs: FileSystem, directory: string): Promise<void> {
  if (await hasWal(fs, directory)) {
    throw new StorageError("EXISTS", `${directory} already holds a log`, { path: directory });
  }
  if ((await fs.stat(directory)) === undefined) return;
  const stranger = (await fs.list(directory)).find((name) => !isNoLogData(name));
  if (stranger === undefined) return;
  const message =
    `${directory} should become the directory of the log, but holds ${stranger}: ` +
    "name another directory or move its files away";
  throw new StorageError("EXISTS", message, { path: directory });
}

async function createInPlace(options: CreateWalOptions): Promise<LogEnd> {
  const { fs, directory, segmentBytes = SEGMENT_BYTES, isDurable = true } = options;
  await fs.makeDirectory(directory);
  await removeHistoryMark(fs, directory);
  await removePrepared(fs, directory);
  const first = segmentName(0, 0);
  const path = join(directory, PREPARED_NAME);
  const zeroedEnd = await zeroedEndFrom(0, options);
  const allocate = (file: File) => fillWithZeros(file, 0, zeroedEnd);
  const metadataBytes = encodeMetadata(options.metadata);
  const encoder = new RecordEncoder(0, Buffer.alloc(256));
  encoder.crcRecord();
  encoder.record(RecordType.Metadata, metadataBytes);
  encoder.record(RecordType.Snapshot, encodeWalSnapshot({ index: 0, term: 0 }));
  const { entries, hardState } = options.initial ?? { entries: [], hardState: EMPTY_HARD_STATE };
  encoder.reserve(entries);
  for (const entry of entries) encoder.entry(entry);
  if (!isEmptyHardState(hardState)) encoder.state(hardState);
  const snapshot = options.initial?.snapshot;
  if (snapshot !== undefined) encoder.record(RecordType.Snapshot, encodeWalSnapshot(snapshot));
  const file = await createSegmentFile({ fs, path, segmentBytes, isDurable, allocate });
  // Closed first: CIFS may refuse to rename an open file.
  await file.write(Buffer.concat(encoder.parts()), 0).finally(() => file.close());
  await fs.rename(path, join(directory, first.name));
  await syncNames(fs, directory);
  return {
    metadataBytes,
    segments: [first],
    tail: await openToAppend(options, first),
    hardState,
    lastIndex: entries.at(-1)?.index ?? 0,
    position: encoder.length,
    zeroedEnd,
    crc: encoder.crc,
  };
}

export interface OpenedLog {
  readonly content: WalContent;
  readonly end: LogEnd;
  readonly repair: Repair | undefined;
}

/** Reads the WAL, repairs a torn tail once, and makes the last segment ready for appending. */
export async function openLog(options: OpenWalOptions): Promise<OpenedLog> {
  const { fs, directory } = options;
  let repair: Repair | undefined;
  let collected = options.collected ?? (await collectWal(options));
  const loss = endsTooEarly(endOf(collected, directory), options.loading?.applied ?? 0);
  if (loss !== undefined) throw loss;
  if (collected.end.torn !== undefined) {
    repair = await repairTornTail(fs, collected.end.torn);
    collected = await collectWal(options);
    const { torn } = collected.end;
    if (torn !== undefined) {
      const message = `${torn.path} at offset ${torn.offsetBytes}: still torn after its repair`;
      throw new StorageError("CORRUPT", message, torn);
    }
  }
  const { content, end, segments, lastIndex } = collected;
  try {
    await removePrepared(fs, directory);
    const zeroedEnd = await zeroedEndFrom(end.offsetBytes, options);
    const tail = await openTail(options, segments.at(-1)!, {
      endOffset: end.offsetBytes,
      zeroedEnd,
    });
    return {
      content,
      repair,
      end: {
        segments,
        tail,
        lastIndex,
        position: end.offsetBytes,
        zeroedEnd,
        crc: end.crc,
        metadataBytes: encodeMetadata(content.metadata),
        hardState: content.hardState,
      },
    };
  } catch (cause) {
    throw fromSystemError(cause, "open the log in", directory);
  }
}

/** The last index of a WAL, and where its last good record ends. */
export interface WalEnd {
  readonly lastIndex: LogIndex;
  readonly path: string;
  readonly offsetBytes: number;
}

export function endOf({ lastIndex, segments, end }: CollectedWal, directory: string): WalEnd {
  return { lastIndex, path: join(directory, segments.at(-1)!.name), offsetBytes: end.offsetBytes };
}

/**
 * The error for a WAL that ends before the engine's applied index, since all applied entries were
 * once durable in the WAL. A zeroed sector looks like the WAL's end or a torn tail, and opening the
 * WAL would wipe everything after it.
 */
export function endsTooEarly(end: WalEnd, applied: LogIndex): StorageError | undefined {
  if (end.lastIndex >= applied) return undefined;
  const what = `it ends with entry ${end.lastIndex}, though the engine has those up to ${applied}`;
  return corruptLog(what, end);
}

/**
 * Zeroes everything after the last good record. Parts of a torn batch may remain there, beyond a
 * zero length field, and new records that overwrite some of them would run into the rest.
 */
async function openTail(
  options: WalOptions,
  segment: SegmentName,
  { endOffset, zeroedEnd }: { readonly endOffset: number; readonly zeroedEnd: number },
): Promise<File> {
  const { segmentBytes = SEGMENT_BYTES, isDurable = true } = options;
  const file = await openToAppend(options, segment);
  try {
    await file.truncate(endOffset);
    if (endOffset < segmentBytes) {
      await file.truncate(segmentBytes);
      await fillWithZeros(file, endOffset, zeroedEnd);
    }
    if (isDurable) await file.sync();
    return file;
  } catch (error) {
    await file.close();
    throw error;
  }
}

async function zeroedEndFrom(offset: number, options: WalOptions): Promise<number> {
  const { segmentBytes = SEGMENT_BYTES } = options;
  const zeroBytes = (await mayPreallocate(options, ZERO_AT_START_BYTES)) ? ZERO_AT_START_BYTES : 0;
  return Math.min(segmentBytes, offset + zeroBytes);
}

function openToAppend(options: WalOptions, segment: SegmentName): Promise<File> {
  const { fs, directory, isDurable = true } = options;
  return fs.open(join(directory, segment.name), isDurable ? "read-write-durable" : "read-write");
}
