import { closeSync, openSync, readdirSync, readSync } from "node:fs";
import { join } from "node:path";
import type { Bucket, StoredEntry, StoredRange } from "@kvorum/backends/define";
import { FAMILY_OF_REVISIONS, familyOf, HEADER_BYTES, recordsIn } from "./blob-file.ts";

/** The port's `scan`, of an engine that reads synchronously. */
export type Scan = (bucket: Bucket, range: StoredRange) => Iterable<StoredEntry>;

/** The size of one prefetch: about 300 Kubernetes objects. */
const PIECE_BYTES = 1024 * 1024;
/**
 * The most prefetches in one part of a scan. A part blocks the member, and may skip any amount of
 * deleted values.
 */
const PIECES_OF_PART_MAX = 4;
/** Enough for a file's header and its first key. */
const HEAD_BYTES = 4_096;
/**
 * Prefetching begins after this many records. For a shorter scan, opening every file doesn't pay.
 */
const RECORDS_BEFORE = 1_000;

/**
 * Wraps a view's scan, so that a full scan of the revisions prefetches their values. A scan comes
 * in parts, each of which begins right after the last key of the previous one.
 * @param directory the store's directory; the scan throws if it can't be listed
 */
export function withPrefetch(scan: Scan, directory: string): Scan {
  let latest: { readonly ahead: ReadAhead; key: Uint8Array } | undefined;
  function* scanRevisions(range: StoredRange): Iterable<StoredEntry> {
    const { start } = range;
    if (start.length === 0) latest = { ahead: new ReadAhead(directory), key: start };
    const own =
      latest !== undefined && start.subarray(0, -1).equals(latest.key) ? latest : undefined;
    let pieces = 0;
    for (const entry of scan("key", range)) {
      if (own !== undefined) {
        own.key = entry[0];
        if (pieces < PIECES_OF_PART_MAX && own.ahead.pass(own.key)) pieces++;
      }
      yield entry;
    }
  }
  return (bucket, range) => (bucket === "key" ? scanRevisions(range) : scan(bucket, range));
}

/** How far a blob file is prefetched: up to `position`, where the record with `key` ends. */
interface Cursor {
  readonly path: string;
  readonly position: number;
  readonly key: Buffer;
}

/**
 * Prefetches large values into the page cache for a scan of all revisions. RocksDB reads them one
 * by one, and disables the kernel's read-ahead. Each file has its values in key order, so its next
 * chunk is due when the scan passes the last key of the previous chunk.
 */
class ReadAhead {
  readonly #directory: string;
  /** One cursor per file, sorted by key with the lowest last. */
  #cursors: Cursor[] = [];
  #memory = Buffer.alloc(0);
  #records = 0;

  constructor(directory: string) {
    this.#directory = directory;
  }

  /** Call with each key of the scan, in order. True if a chunk was due, and has been read. */
  pass(key: Uint8Array): boolean {
    if (++this.#records === RECORDS_BEFORE) this.#begin();
    const due = this.#cursors.at(-1);
    if (due === undefined || due.key.compare(key) > 0) return false;
    this.#cursors.pop();
    const { path, position } = due;
    const records = recordsIn(this.#read(path, { position, count: PIECE_BYTES }));
    if (records === undefined) return true;
    const next = { path, position: position + records.sizeBytes, key: records.lastKey };
    const above = this.#cursors.findLastIndex((other) => other.key.compare(next.key) > 0);
    this.#cursors.splice(above + 1, 0, next);
    return true;
  }

  #begin(): void {
    this.#memory = Buffer.allocUnsafe(PIECE_BYTES);
    for (const name of readdirSync(this.#directory).filter((each) => each.endsWith(".blob"))) {
      const path = join(this.#directory, name);
      const head = this.#read(path, { position: 0, count: HEAD_BYTES });
      if (familyOf(head) !== FAMILY_OF_REVISIONS) continue;
      const key = recordsIn(head.subarray(HEADER_BYTES))?.firstKey;
      if (key !== undefined) this.#cursors.push({ path, position: HEADER_BYTES, key });
    }
    this.#cursors.sort((left, right) => right.key.compare(left.key));
  }

  /** Reads part of a file. The bytes are valid until the next call. */
  #read(path: string, { position, count }: { position: number; count: number }): Buffer {
    let file: number | undefined;
    try {
      file = openSync(path, "r");
      return this.#memory.subarray(0, readSync(file, this.#memory, 0, count, position));
    } catch {
      // A compaction may have removed the file. RocksDB reports any other error when it needs the
      // bytes.
      return Buffer.alloc(0);
    } finally {
      if (file !== undefined) closeSync(file);
    }
  }
}
