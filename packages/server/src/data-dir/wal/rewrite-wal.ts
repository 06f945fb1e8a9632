// Replaces a WAL with one segment that holds nothing but the log after a snapshot.
//
//   before   | segment 4 | segment 5 |
//   rename   | segment 4 | segment 5 | segment 6: snapshot, hard state, entries after it |
//   after                            | segment 6                                         |
//
// The new segment is named after the snapshot's index, so a start reads no other once it has its
// name. It continues the checksum chain, so the WAL is valid after every step.
//
// etcd needs this, because it reads a WAL differently. It keeps the entries after its snapshot even
// if a truncation at or below the snapshot, or a leader's snapshot, has replaced them
// (etcd-io/etcd#22442). It also reads every segment, and fails on corruption that a start of Kvorum
// never looks at.
import { join } from "node:path";
import { assert, cleanUpAfter, type FileSystem } from "@kvorum/base";
import type { Entry, HardState } from "@kvorum/raft";
import { BATCH_BUFFER_KEPT_BYTES, BATCH_BUFFER_START_BYTES, SEGMENT_BYTES } from "../limits.ts";
import { fromSystemError, StorageError } from "../storage-error.ts";
import { removeHistoryMark } from "./history-mark.ts";
import { collectWal, listSegments, type WalStart } from "./read-wal.ts";
import { RecordEncoder } from "./record-encoder.ts";
import {
  encodeMetadata,
  encodeWalSnapshot,
  isEmptyHardState,
  RecordType,
  type WalMetadata,
  type WalSnapshot,
} from "./records.ts";
import { scanSegments } from "./scan.ts";
import { createSegmentFile } from "./segment-file.ts";
import { type SegmentName, segmentName } from "./segment-name.ts";
import { PREPARED_NAME } from "./segment-pipeline.ts";

export interface RewriteOptions {
  readonly fs: FileSystem;
  /** The WAL in it must have been recovered and closed. The caller holds its lock. */
  readonly directory: string;
  /** Where the recovery began to read. */
  readonly start: WalStart;
  /** At or after `start`. The store must durably have all entries up to it. */
  readonly snapshot: WalSnapshot;
  /** For tests; `SEGMENT_BYTES` when absent. */
  readonly segmentBytes?: number | undefined;
}

/** What the new segment holds, and what it follows. */
interface Remainder {
  readonly metadata: WalMetadata;
  readonly hardState: HardState;
  readonly entries: readonly Entry[];
  /** The checksum at the end of the last segment. */
  readonly crc: number;
}

/**
 * If it throws, or the process ends, a start finds the same log after the snapshot as before.
 * @throws StorageError "NO_SPACE" | "IO"; as `collectWal`
 */
export async function rewriteWal(options: RewriteOptions): Promise<void> {
  const { fs, directory, snapshot } = options;
  const old = await listSegments(fs, directory);
  const segment = segmentName(old.at(-1)!.sequence + 1, snapshot.index);
  const remainder = await readRemainder(options);
  const temporary = join(directory, PREPARED_NAME);
  try {
    await removeHistoryMark(fs, directory);
    const crc = await writeSegment(options, remainder);
    await verifySegment(options, { ...segment, name: PREPARED_NAME }, crc);
    await fs.rename(temporary, join(directory, segment.name));
    // Each step is durable before the next, so that a power loss leaves no gap in the sequence.
    await fs.syncDirectory(directory);
    for (const { name } of old) {
      await fs.remove(join(directory, name));
      await fs.syncDirectory(directory);
    }
  } catch (cause) {
    const error = fromSystemError(cause, "rewrite the WAL in", directory);
    throw await cleanUpAfter(error, () => fs.remove(temporary));
  }
}

/** Reads as the recovery did, but keeps only the data of the entries after the snapshot. */
async function readRemainder(options: RewriteOptions): Promise<Remainder> {
  const { fs, directory, start, snapshot } = options;
  const entries: Entry[] = [];
  const onEntry = (entry: Entry): void => {
    if (entry.index > snapshot.index) entries[entry.index - snapshot.index - 1] = entry;
  };
  const loading = { applied: Number.MAX_SAFE_INTEGER, bytesMax: 0 };
  const { content, end } = await collectWal({ fs, directory, snapshot: start, loading, onEntry });
  const lastIndex = start.index + content.entries.length;
  assert(end.torn === undefined && lastIndex >= snapshot.index, "the WAL was recovered");
  // Those beyond the end of the log were replaced.
  entries.length = lastIndex - snapshot.index;
  // A snapshot record counts only if the hard state commits it.
  const commit = Math.max(content.hardState.commit, snapshot.index);
  const hardState = { ...content.hardState, commit };
  return { metadata: content.metadata, hardState, entries, crc: end.crc };
}

/** @returns the checksum at the end of the file, which is durable */
async function writeSegment(options: RewriteOptions, remainder: Remainder): Promise<number> {
  const { fs, directory, snapshot, segmentBytes = SEGMENT_BYTES } = options;
  const path = join(directory, PREPARED_NAME);
  // The file stays sparse: whoever appends to it allocates the rest.
  const allocate = async () => {};
  const file = await createSegmentFile({ fs, path, segmentBytes, isDurable: false, allocate });
  const encoder = new RecordEncoder(remainder.crc, Buffer.alloc(BATCH_BUFFER_START_BYTES));
  let position = 0;
  const flush = async (): Promise<void> => {
    await file.writeParts(encoder.parts(), position);
    position += encoder.length;
    encoder.startBatch(encoder.buffer);
  };
  try {
    encoder.crcRecord();
    encoder.record(RecordType.Metadata, encodeMetadata(remainder.metadata));
    encoder.record(RecordType.Snapshot, encodeWalSnapshot(snapshot));
    if (!isEmptyHardState(remainder.hardState)) encoder.state(remainder.hardState);
    for (const entry of remainder.entries) {
      if (encoder.length >= BATCH_BUFFER_KEPT_BYTES) await flush();
      encoder.reserve([entry]);
      encoder.entry(entry);
    }
    await flush();
    await file.sync();
    return encoder.crc;
  } finally {
    await file.close();
  }
}

/** The old segments are about to go, so the new one must read back to its last record. */
async function verifySegment(
  { fs, directory }: RewriteOptions,
  segment: SegmentName,
  crc: number,
): Promise<void> {
  const reading = { fs, directory, segments: [segment], reusesMemory: true };
  // The error of a corrupt WAL would advise to replace the member, whose WAL is intact.
  const [outcome] = await Promise.allSettled([scanSegments({ ...reading, onRecord: () => {} })]);
  if (outcome.status === "fulfilled" && outcome.value.crc === crc) return;
  const path = join(directory, segment.name);
  const cause = outcome.status === "rejected" ? outcome.reason : undefined;
  const message = `${path} does not read back as it was written. Check the disk, and try again`;
  throw new StorageError("IO", message, { path, cause });
}
