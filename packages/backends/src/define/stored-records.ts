import { asBuffer } from "@kvorum/base";
import { BackendError, type Bucket, type ScanBatch, type ScanRange } from "../port/port.ts";
import { unseal } from "../shared/checksum/record-checksum.ts";
import { KEY_BYTES_MAX } from "../shared/limits.ts";
import { ScanBatchBuilder } from "../shared/scan/scan-batch.ts";
import type { Scannable, StoredEntry, StoredRange } from "./definition.ts";

/** A record as the engine returned it. With corrupt data, `stored` can be anything. */
interface Found {
  readonly bucket: Bucket;
  readonly key: Uint8Array;
  readonly stored: unknown;
  readonly file: string;
}

/** The value without its checksum. @throws BackendError "CORRUPT" | "IO" | "ENGINE" */
export function checkedValue({ bucket, key, stored, file }: Found): Uint8Array {
  if (isBytes(stored)) return unseal({ bucket, key, stored, file });
  if (!(stored instanceof Promise)) {
    const what = `a value of bucket "${bucket}" has the type ${typeof stored}`;
    const cause = "the engine must return the bytes that it was given, unless its file is damaged";
    throw new BackendError("IO", `${file}: ${what}: ${cause}`);
  }
  throw new BackendError(
    "ENGINE",
    `${file}: the engine returned a promise; get must be synchronous`,
  );
}

function isBytes(value: unknown): value is Uint8Array {
  return ArrayBuffer.isView(value);
}

const FIRST_KEY = Buffer.alloc(0);
const BEYOND_ALL_KEYS = Buffer.alloc(KEY_BYTES_MAX + 1, 0xff);

/** Fills in the missing bounds of a range. */
export function storedRange({ start, end }: ScanRange): StoredRange {
  return {
    start: start === undefined ? FIRST_KEY : asBuffer(start),
    end: end === undefined ? BEYOND_ALL_KEYS : asBuffer(end),
  };
}

/** Consecutive records, and where the next ones begin; undefined at the end of the range. */
export interface Part {
  readonly batch: ScanBatch;
  readonly next: Buffer | undefined;
}

/**
 * Reads the first records of a range, up to one batch.
 * @throws BackendError "CORRUPT"; "IO" if intact records are out of order or outside the range
 */
export async function readPart(
  source: Scannable,
  { bucket, range, file }: { bucket: Bucket; range: StoredRange; file: string },
): Promise<Part> {
  const builder = new ScanBatchBuilder();
  let last: Uint8Array | undefined;
  const add = ([key, stored]: StoredEntry): boolean => {
    if (!isBytes(key)) throw outOfOrder(file, bucket, key);
    // The checksum comes first, because it tells a corrupt key from an engine that sorts wrongly.
    const value = checkedValue({ bucket, key, stored, file });
    const isInOrder = isAfter(key, last, range.start) && isBefore(key, range.end);
    if (!isInOrder) throw outOfOrder(file, bucket, key);
    last = key;
    builder.add(key, value);
    return builder.full;
  };
  const records = source.scan(bucket, range);
  if (Symbol.iterator in records) {
    for (const entry of records) if (add(entry)) break;
  } else {
    for await (const entry of records) if (add(entry)) break;
  }
  const next = builder.full ? Buffer.concat([last!, ZERO]) : undefined;
  return { batch: builder.take(), next };
}

/** Appending this to a key gives the next possible key. */
const ZERO = Buffer.alloc(1);

function isAfter(key: Uint8Array, last: Uint8Array | undefined, start: Uint8Array): boolean {
  return last === undefined ? !isBefore(key, start) : isBefore(last, key);
}

/** Keys are short, for which a loop is faster than a native call. */
function isBefore(left: Uint8Array, right: Uint8Array): boolean {
  const length = Math.min(left.length, right.length);
  for (let i = 0; i < length; i++) if (left[i] !== right[i]) return left[i]! < right[i]!;
  return left.length < right.length;
}

function outOfOrder(file: string, bucket: Bucket, key: unknown): BackendError {
  const shown = isBytes(key) ? asBuffer(key).toString("hex", 0, 64) : String(key);
  return new BackendError(
    "IO",
    `${file}: a scan of bucket "${bucket}" came to the key ${shown}, which is out of order or ` +
      "outside the range: the engine doesn't sort keys by their bytes, or its file is damaged",
  );
}
