import { LEVELDB_INDEXES_BYTES_MAX } from "../limits.ts";
import type { StoredRange } from "./record-cursor.ts";
import { type Block, entryAt, type OpenTable, readIndex, SUFFIX_BYTES } from "./table-format.ts";

/**
 * Finds the block that holds a key, in any table. Each table's index stays in memory as LevelDB
 * wrote it, about 40 bytes per block, and is searched in place. Reading and parsing it for each key
 * would take several times as long as reading the block.
 */
export class BlockIndexes {
  /** The index blocks by their table's path. The most recently used one is last. */
  readonly #indexes = new Map<string, Buffer>();
  #bytes = 0;

  /**
   * The blocks that can hold keys of the range. The result equals that of `blocksIn` in
   * table-cursor.ts.
   * @throws BackendError "CORRUPT" naming the table; file system errors
   */
  blocksIn(table: OpenTable, { gte, lt }: StoredRange): Block[] {
    const index = this.#indexOf(table);
    const blocks: Block[] = [];
    for (let i = firstFrom(index, gte); i < countOf(index); i++) {
      const { block, keyStart, keyEnd } = entryAt(index, restartOf(index, i));
      blocks.push(block);
      if (lt.compare(index, keyStart, keyEnd - SUFFIX_BYTES) <= 0) break;
    }
    return blocks;
  }

  clear(): void {
    this.#indexes.clear();
    this.#bytes = 0;
  }

  #indexOf(table: OpenTable): Buffer {
    const kept = this.#indexes.get(table.file);
    const index = kept ?? readIndex(table);
    this.#indexes.delete(table.file);
    this.#indexes.set(table.file, index);
    if (kept === undefined) this.#bytes += index.length;
    for (const [file, oldest] of this.#indexes) {
      if (this.#bytes <= LEVELDB_INDEXES_BYTES_MAX) break;
      this.#indexes.delete(file);
      this.#bytes -= oldest.length;
    }
    return index;
  }
}

/**
 * The number of entries in an index block. It equals the number of restart points, since every
 * entry is one. Source: index_block_options in LevelDB's table_builder.cc.
 */
function countOf(index: Buffer): number {
  // An empty index still has one restart point.
  return index.length <= 8 ? 0 : index.readUInt32LE(index.length - 4);
}

function restartOf(index: Buffer, i: number): number {
  return index.readUInt32LE(index.length - 4 * (1 + countOf(index) - i));
}

/** The position of the first block whose index key is at or above a key. */
function firstFrom(index: Buffer, key: Buffer): number {
  let start = 0;
  for (let end = countOf(index); start < end;) {
    const middle = (start + end) >>> 1;
    const { keyStart, keyEnd } = entryAt(index, restartOf(index, middle));
    if (key.compare(index, keyStart, keyEnd - SUFFIX_BYTES) > 0) start = middle + 1;
    else end = middle;
  }
  return start;
}
