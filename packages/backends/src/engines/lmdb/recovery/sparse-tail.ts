import { statfsSync, statSync, truncateSync } from "node:fs";
import { LMDB_SPARSE_TAIL } from "../limits.ts";

/** Source: statfs(2). */
const XFS = 0x5846_5342;

/**
 * Keeps a hole at the end of a file on XFS, so that no write extends the file.
 *
 * For an extending write, XFS preallocates as much as the file already has, up to 8 GiB. `df`
 * counts that as used, so a defragmentation or a leader's snapshot would be aborted although there
 * is free space. LMDB takes its size from the meta page, and the next start truncates the hole.
 * Source: xfs_buffered_write_iomap_begin in Linux.
 */
export class SparseTail {
  readonly #file: string;
  /** Pages may take so much before the hole is made longer. */
  #usedBytesMax: number = LMDB_SPARSE_TAIL.fromBytes;

  constructor(file: string) {
    this.#file = file;
  }

  /** For the only thread that writes the file, between its transactions. */
  keepBehind(usedBytes: number): void {
    if (usedBytes <= this.#usedBytesMax) return;
    this.#usedBytesMax = usedBytes + LMDB_SPARSE_TAIL.bytes / 2;
    const file = this.#file;
    const sizeBytes = usedBytes + LMDB_SPARSE_TAIL.bytes;
    try {
      const isNeeded = statfsSync(file).type === XFS && statSync(file).size < sizeBytes;
      if (isNeeded) truncateSync(file, sizeBytes);
    } catch {
      // Say, for lack of a descriptor. The store works without the hole, and a later call retries.
    }
  }
}
