import { asBuffer, utf8 } from "@kvorum/base";
import { crc32c } from "@kvorum/base/checksum";
import type { TreeIndex } from "../key-index/tree-index.ts";
import { limits } from "../limits.ts";
import type { BatchCursor } from "../record/batch-cursor.ts";
import { RevisionSet } from "./revision-set.ts";

export interface HashedRevisions {
  /** Records at or below it count only if they are kept; -1 for none. */
  readonly compactRevision: number;
  /** Records above it don't count. */
  readonly revision: number;
}

/** What a compaction at the hashed revision would keep. */
export interface KeptRevisions {
  /** Only those at or below the compact revision. */
  readonly kept: RevisionSet;
  /** Whether nothing at all is kept: then everything counts, as in etcd. */
  readonly keepsNothing: boolean;
}

export type RevisionHasherOptions = HashedRevisions & KeptRevisions;

/**
 * HashKV's CRC-32C over "key" and the counted records of that bucket in key order. The bytes are
 * gathered, so that the checksum is called once for many records. Source: etcd's kvHasher.
 */
export class RevisionHasher {
  readonly #options: RevisionHasherOptions;
  readonly #gather = new CrcGatherer();

  constructor(options: RevisionHasherOptions) {
    this.#options = options;
    this.#gather.add(BUCKET_NAME);
  }

  /** Adds the record at which the cursor stands. */
  add(cursor: BatchCursor): void {
    const { compactRevision, revision, keepsNothing, kept } = this.#options;
    const { main } = cursor;
    if (main > revision) return;
    if (main <= compactRevision && !keepsNothing && !kept.hasPut(main, cursor.sub)) return;
    // A tombstone at the compact revision may be gone on members of older releases.
    if (main === compactRevision && cursor.isTombstone) return;
    this.#gather.addRecord(cursor);
  }

  /** Call it before the batch's memory is released. */
  endBatch(): void {
    this.#gather.endBatch();
  }

  digest(): number {
    return this.#gather.digest();
  }
}

/**
 * Collects the kept revisions in one walk of the index. Looking up the key of each record instead
 * would cost as much as the rest of the hash.
 * @param pause awaited after each time slice; it throws to abort
 */
export async function findKept(
  index: TreeIndex,
  { compactRevision, revision }: HashedRevisions,
  pause: () => Promise<void>,
): Promise<KeptRevisions> {
  const kept = new RevisionSet(SPARSE_GROUP_MAINS);
  let keepsNothing = true;
  const slice = { at: revision, keysMax: limits.indexSearchKeys };
  // Without a compaction, no record depends on the result.
  for (let start = compactRevision > 0 ? "" : undefined; start !== undefined; await pause()) {
    start = index.visitKept({ start, end: undefined }, slice, ({ main, sub }) => {
      keepsNothing = false;
      if (main <= compactRevision) kept.add(main, sub, false);
    });
  }
  while (!kept.sortSome(limits.indexSearchKeys)) await pause();
  return { kept, keepsNothing };
}

/**
 * CRC-32C over many small chunks. Adjacent records of a batch are hashed in place, as one chunk.
 */
export class CrcGatherer {
  readonly #buffer = Buffer.allocUnsafe(GATHER_BYTES);
  #length = 0;
  #crc: number | undefined = undefined;
  /** The records added last, not yet counted: `#run[#runStart, #runEnd)`. */
  #run: Buffer = EMPTY;
  #runStart = 0;
  #runEnd = 0;

  add(bytes: Uint8Array): void {
    this.endBatch();
    this.#addAt(asBuffer(bytes), 0, bytes.length);
  }

  /** Adds the key and the record at which the cursor stands; `endBatch` must follow in time. */
  addRecord(cursor: BatchCursor): void {
    const { keyBytes, keyStart, keyEnd, recordBytes, recordStart, recordEnd } = cursor;
    this.#extendRun(keyBytes, keyStart, keyEnd);
    this.#extendRun(recordBytes, recordStart, recordEnd);
  }

  /** Consumes the pending records. Call it before their memory is released. */
  endBatch(): void {
    this.#addAt(this.#run, this.#runStart, this.#runEnd);
    this.#run = EMPTY;
    this.#runStart = 0;
    this.#runEnd = 0;
  }

  digest(): number {
    this.endBatch();
    this.#flush();
    return this.#crc ?? 0;
  }

  #extendRun(bytes: Buffer, start: number, end: number): void {
    if (this.#run !== bytes || this.#runEnd !== start) {
      this.endBatch();
      this.#run = bytes;
      this.#runStart = start;
    }
    this.#runEnd = end;
  }

  #addAt(bytes: Buffer, start: number, end: number): void {
    const length = end - start;
    if (length === 0) return;
    if (length > COPIED_BYTES_MAX || this.#length + length > GATHER_BYTES) this.#flush();
    if (length > COPIED_BYTES_MAX) {
      this.#update(bytes.subarray(start, end));
      return;
    }
    bytes.copy(this.#buffer, this.#length, start, end);
    this.#length += length;
  }

  #flush(): void {
    if (this.#length === 0) return;
    this.#update(this.#buffer.subarray(0, this.#length));
    this.#length = 0;
  }

  #update(bytes: Buffer): void {
    this.#crc = this.#crc === undefined ? crc32c(bytes) : crc32c(bytes, this.#crc);
  }
}

const BUCKET_NAME = utf8("key");
/** The keys of an old store were written at revisions that lie far apart. */
const SPARSE_GROUP_MAINS = 2 ** 18;
const EMPTY = Buffer.alloc(0);
const GATHER_BYTES = 64 * 1024;
/** Above this a call costs less than copying. */
const COPIED_BYTES_MAX = 8 * 1024;
