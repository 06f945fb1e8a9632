import type { RecordSizes, RecordTotal } from "../../record/record-sizes.ts";
import type { Delta } from "./delta.ts";
import { limits } from "./limits.ts";

export interface DueOptions {
  /** Stored bytes that must have come since the last one; `limits.sinceBytesMin` when absent. */
  readonly sinceBytesMin?: number;
  /** The same before an orderly stop; `limits.stopSinceBytesMin` when absent. */
  readonly stopSinceBytesMin?: number;
  /** The same since the delta was extended; `limits.deltaSinceBytesMin` when absent. */
  readonly deltaSinceBytesMin?: number;
  /** `limits.deltaRecordBytesMin` when absent. */
  readonly deltaRecordBytesMin?: number;
}

/** The state that the next start would find. */
export interface Standing {
  readonly sizes: RecordSizes;
  /** The checkpoint's size without its delta; 0 when there is none. */
  readonly checkpointBytes: number;
  /** `RecordSizes.totalPut` at its revision, or at the last failure: as much must come again. */
  readonly checkpointPut: RecordTotal;
  /** The size of the tombstone log, minus its size at the last failure. */
  readonly notesBytes: number;
  readonly delta: Pick<Delta, "end" | "sizeBytes"> | undefined;
  readonly options: DueOptions;
}

/** Whether writing the index anew is worth what it saves a start. */
export function isCheckpointDue(standing: Standing): boolean {
  const { sizes, checkpointBytes, checkpointPut, delta, options } = standing;
  if (hasLongNotes(standing)) return true;
  const { sinceBytesMin = limits.sinceBytesMin } = options;
  const worthwhileBytes = Math.max(
    checkpointBytes * limits.sinceOfCheckpoint,
    sizes.heldBytes * limits.sinceShare,
  );
  const isWorthwhile = (records: RecordTotal) =>
    records.bytes >= worthwhileBytes && readingBytes(records) >= sinceBytesMin;
  if (!isWorthwhile(putSince(sizes, checkpointPut))) return false;
  if (delta === undefined) return true;
  if (delta.sizeBytes >= checkpointBytes * limits.deltaShareMax) return true;
  return isWorthwhile(unreadOf(standing)) && !hasLargeRecords(standing);
}

/** Whether there is enough data after the delta, in records so large that heads save time. */
export function isDeltaDue(standing: Standing, sinceBytesMin: number): boolean {
  if (standing.delta === undefined) return false;
  return unreadOf(standing).bytes >= sinceBytesMin && hasLargeRecords(standing);
}

/** Pause time per unit of work while the delta is being extended. */
export function deltaPauseFactor(standing: Standing): number {
  const { deltaSinceBytesMin = limits.deltaSinceBytesMin } = standing.options;
  const isBehind = unreadOf(standing).bytes >= 2 * deltaSinceBytesMin;
  return isBehind ? limits.deltaBehindPauseFactor : limits.deltaPauseFactor;
}

/**
 * Before an orderly stop: whether a checkpoint takes less time than the next start would without
 * it.
 * @param keys that are alive
 */
export function isDueBeforeStop(standing: Standing, keys: number): boolean {
  const { sizes, checkpointBytes, delta, options } = standing;
  const { stopSinceBytesMin = limits.stopSinceBytesMin } = options;
  const sizeBytes = keys * limits.keyBytes + (sizes.heldCount - keys) * limits.olderRecordBytes;
  if (sizeBytes * limits.msOfByte >= limits.stopMsMax) return false;
  const isLong = (delta?.sizeBytes ?? 0) > sizeBytes * limits.stopDeltaShareMax;
  if (hasLongNotes(standing) || (isLong && isCheckpointDue(standing))) return true;
  const worthwhileBytes = (checkpointBytes || sizeBytes) * limits.stopSinceOfCheckpoint;
  return readingBytes(unreadOf(standing)) >= Math.max(stopSinceBytesMin, worthwhileBytes);
}

/** What records cost a start, in equivalent bytes. Small records count by their number. */
export function readingBytes({ count, bytes }: RecordTotal): number {
  return Math.max(bytes, count * limits.readRecordBytesMin);
}

/** Deletions store few bytes, but a start would load their keys only to drop them again. */
function hasLongNotes({ notesBytes, checkpointBytes }: Standing): boolean {
  return notesBytes >= Math.max(limits.notesBytesMin, checkpointBytes * limits.notesShareMax);
}

function hasLargeRecords(standing: Standing): boolean {
  const { count, bytes } = unreadOf(standing);
  return bytes >= count * (standing.options.deltaRecordBytesMin ?? limits.deltaRecordBytesMin);
}

/** What a start would read from the engine. */
function unreadOf({ sizes, checkpointPut, delta }: Standing): RecordTotal {
  return putSince(sizes, delta?.end.put ?? checkpointPut);
}

function putSince({ totalPut }: RecordSizes, { count, bytes }: RecordTotal): RecordTotal {
  return { count: totalPut.count - count, bytes: totalPut.bytes - bytes };
}
