/**
 * A segment's body: each entry's length as a varint and its data, all compressed with Brotli.
 * Entries that don't change the store (a leader's first, membership changes) are empty.
 */
import { createHash } from "node:crypto";
import { promisify } from "node:util";
import { brotliCompress, brotliDecompress, constants } from "node:zlib";
import { type LogIndex, varintEnd, varintSize, varintValue, writeVarint } from "@kvorum/base";
import { objectError } from "../backup-error.ts";
import type { SegmentHeader } from "./headers.ts";

export interface Segment {
  readonly name: string;
  readonly first: LogIndex;
  readonly header: SegmentHeader;
  readonly body: Buffer;
}

/** Limits how much memory a segment's header can make the reader allocate at once. */
const CHUNK_BYTES_MAX = 32 * 1024 * 1024;

/**
 * Hashes an entry. The hash identifies the whole log up to that entry: each proposal has a unique
 * id, made of its member, that member's start time and a counter. So two logs with the same
 * proposal at the same index are equal up to there.
 */
export function fingerprintOf(entry: Uint8Array): string {
  return createHash("sha256").update(entry).digest("hex").slice(0, 32);
}

/** Packs entries into an uncompressed body. The result is a copy, so the entries may be freed. */
export function packEntries(entries: readonly Uint8Array[]): Buffer {
  const packed = Buffer.allocUnsafe(
    entries.reduce((sum, { length }) => sum + varintSize(length) + length, 0),
  );
  let at = 0;
  for (const entry of entries) {
    at = writeVarint(packed, at, entry.length);
    packed.set(entry, at);
    at += entry.length;
  }
  return packed;
}

/** Compresses a packed body in Node's thread pool. */
export function compressEntries(packed: Buffer): Promise<Buffer> {
  const params = { [constants.BROTLI_PARAM_QUALITY]: 1, [constants.BROTLI_PARAM_LGWIN]: 20 };
  return promisify(brotliCompress)(packed, { params, chunkSize: chunkSizeFor(packed.length) });
}

/**
 * Decompresses and checks a segment's entries. They are views of one buffer.
 * @throws BackupError "ALTERED"
 */
export async function entriesOf({ name, first, header, body }: Segment): Promise<Buffer[]> {
  const invalid = () => objectError("ALTERED", name, "does not hold the entries that it declares");
  const { entriesBytes } = header;
  let packed: Buffer;
  try {
    const options = { maxOutputLength: entriesBytes, chunkSize: chunkSizeFor(entriesBytes) };
    packed = await promisify(brotliDecompress)(body, options);
  } catch {
    throw invalid();
  }
  const entries: Buffer[] = [];
  for (let at = 0; at < packed.length;) {
    const start = varintEnd(packed, at, packed.length);
    at = start < 0 ? Number.POSITIVE_INFINITY : start + varintValue(packed, at, start);
    if (at > packed.length) throw invalid();
    entries.push(packed.subarray(start, at));
  }
  const last = entries.at(-1);
  if (last === undefined || first + entries.length - 1 !== header.last) throw invalid();
  if (fingerprintOf(last) !== header.fingerprint) throw invalid();
  return entries;
}

/**
 * A chunk size that fits all output. Each further chunk costs a trip to the thread pool and a copy.
 */
function chunkSizeFor(bytes: number): number {
  return Math.min(CHUNK_BYTES_MAX, bytes + (bytes >>> 8) + 1024);
}
