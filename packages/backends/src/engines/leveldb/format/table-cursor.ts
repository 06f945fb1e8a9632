import { readSync } from "node:fs";
import type { CheckedBlocks } from "./checked-blocks.ts";
import type { RecordCursor, StoredRange } from "./record-cursor.ts";
import { inflateInto, plainLength } from "./snappy.ts";
import {
  type Block,
  checkBlock,
  corrupt,
  endOf,
  type IndexEntry,
  type OpenTable,
  readTable,
  SUFFIX_BYTES,
} from "./table-format.ts";

/** The most bytes of adjacent blocks that are read at a time. */
const READ_BYTES = 256 << 10;
/** The compression type of an uncompressed block. */
const PLAIN = 0;

/**
 * Reads non-overlapping tables in key order: the tables of one level, or one table of level 0.
 *
 *     block = entries | restart offsets (4 each) | number of restarts (4, LE)
 *     entry = shared key bytes | other key bytes | value length (varints) | key part | value
 *
 * Each put has its own checksum over bucket, key and value, which the record's consumer checks. So
 * if an uncompressed block holds only puts and all are consumed, corruption is found without a
 * second pass over its bytes. The block's own checksum is checked in the other cases:
 *
 * - the block is compressed: corrupt bytes must not be decompressed;
 * - the merge calls `check`, as it does whenever it uses a record without returning it. This covers
 *   deletions, which have no checksum, and records that corruption has turned into deletions;
 * - the block is to be marked as verified.
 *
 * No record marks the end of the entries, but the first restart offset does: it is 0, and no entry
 * begins with four zero bytes. So corruption can neither hide entries nor fake them.
 *
 * Source: LevelDB, doc/table_format.md and table/block_builder.cc.
 */
export class TableCursor implements RecordCursor {
  key: Buffer = Buffer.alloc(64);
  keyLength = 0;
  isPut = false;
  values: Buffer = Buffer.alloc(0);
  valueStart = 0;
  valueEnd = 0;
  /** Set by a salvage, which parses as much of a corrupt block as it can. */
  skipsChecksums = false;
  readonly #tables: readonly OpenTable[];
  readonly #range: StoredRange;
  readonly #checked: CheckedBlocks | undefined;
  /** The offsets of the current table's blocks whose checksums have been verified. */
  #checkedOffsets: Set<number> | undefined;
  #nextTable = 0;
  #blocks: readonly IndexEntry[] = [];
  #nextBlock = 0;
  /**
   * The bytes of the last read. They begin at file offset `#readAt`, and end before block
   * `#nextRead`.
   */
  #read: Buffer = Buffer.alloc(0);
  #readAt = 0;
  #nextRead = 0;
  /** The buffer into which a compressed block is decompressed. */
  #plain: Buffer = Buffer.alloc(0);
  #isChecked = false;
  /** The stored length of the previous key in this block. */
  #storedLength = 0;
  #at = 0;
  #entriesEnd = 0;

  /**
   * @param tables in key order; they must stay open until the scan ends
   * @param checked if given, every block that is read is verified and recorded here
   */
  constructor(tables: readonly OpenTable[], range: StoredRange, checked?: CheckedBlocks) {
    this.#tables = tables;
    this.#range = range;
    this.#checked = checked;
  }

  get sequence(): number {
    const { key, keyLength } = this;
    return key.readUIntLE(keyLength + 1, 6) + key[keyLength + 7]! * 2 ** 48;
  }

  advance(): boolean {
    while (this.#at >= this.#entriesEnd) if (!this.#openBlock()) return false;
    const sharedLength = this.#number();
    const ownLength = this.#number();
    const valueLength = this.#number();
    const stored = sharedLength + ownLength;
    const { values } = this;
    const keyStart = this.#at;
    this.valueStart = keyStart + ownLength;
    this.valueEnd = this.#at = this.valueStart + valueLength;
    if (
      this.#at > this.#entriesEnd ||
      sharedLength > this.#storedLength ||
      stored <= SUFFIX_BYTES
    ) {
      throw this.#corrupt();
    }
    this.#storedLength = stored;
    if (stored > this.key.length) {
      const grown = Buffer.alloc(2 * stored);
      this.key.copy(grown);
      this.key = grown;
    }
    const { key } = this;
    for (let i = 0; i < ownLength; i++) key[sharedLength + i] = values[keyStart + i]!;
    this.keyLength = stored - SUFFIX_BYTES;
    this.isPut = key[this.keyLength] === 1;
    return true;
  }

  check(): void {
    if (this.#isChecked || this.skipsChecksums) return;
    const { file } = this.#table;
    const { block } = this.#blocks[this.#nextBlock - 1]!;
    const start = block.offset - this.#readAt;
    checkBlock(file, this.#read.subarray(start, endOf(block) - this.#readAt), block);
    this.#isChecked = true;
    this.#checkedOffsets?.add(block.offset);
  }

  /** Like `readVarint`, but allocates no result object. */
  #number(): number {
    const { values } = this;
    let byte = values[this.#at++]!;
    if (byte < 0x80) return byte;
    let value = byte & 0x7f;
    for (let scale = 128; byte >= 0x80; scale *= 128) {
      if (scale > 2 ** 28) throw this.#corrupt();
      byte = values[this.#at++]!;
      value += (byte & 0x7f) * scale;
    }
    return value;
  }

  #openBlock(): boolean {
    while (this.#nextBlock >= this.#blocks.length) {
      const table = this.#tables[this.#nextTable];
      if (table === undefined) return false;
      this.#nextTable++;
      this.#blocks = blocksIn((table.parts ?? readTable(table)).data, this.#range);
      this.#checkedOffsets = this.#checked?.of(table.file);
      this.#nextBlock = 0;
      this.#nextRead = 0;
    }
    if (this.#nextBlock >= this.#nextRead) this.#readBlocks();
    const { block } = this.#blocks[this.#nextBlock++]!;
    const start = block.offset - this.#readAt;
    const end = start + block.length;
    this.#isChecked = false;
    const kind = this.#read[end];
    if (kind !== PLAIN || this.#checkedOffsets !== undefined) this.check();
    if (kind === PLAIN) this.#openEntries(this.#read, start, end);
    else {
      const length = plainLength(this.#read, start);
      if (length > this.#plain.length) this.#plain = Buffer.alloc(2 * length);
      inflateInto(this.#plain, this.#read, start, end);
      this.#openEntries(this.#plain, 0, length);
    }
    return true;
  }

  /** @param bytes holds the uncompressed block at [start, end); its entries are parsed in place */
  #openEntries(bytes: Buffer, start: number, end: number): void {
    const restarts = bytes.readUInt32LE(end - 4);
    const entriesEnd = end - 4 - 4 * restarts;
    if (entriesEnd < start || bytes.readUInt32LE(entriesEnd) !== 0) throw this.#corrupt();
    this.values = bytes;
    this.#storedLength = 0;
    this.#at = start;
    this.#entriesEnd = entriesEnd;
  }

  #readBlocks(): void {
    const first = this.#blocks[this.#nextBlock]!.block;
    let last: Block = first;
    let next = this.#nextBlock + 1;
    for (; next < this.#blocks.length; next++) {
      const { block } = this.#blocks[next]!;
      if (block.offset !== endOf(last) || endOf(block) - first.offset > READ_BYTES) break;
      last = block;
    }
    const length = endOf(last) - first.offset;
    if (length > this.#read.length) {
      // A short scan allocates only what it needs. A long scan reuses one buffer for all its reads.
      const isLong = length > READ_BYTES / 2;
      this.#read = Buffer.allocUnsafeSlow(isLong ? Math.max(READ_BYTES, length) : length);
    }
    const { file, descriptor } = this.#table;
    if (readSync(descriptor, this.#read, 0, length, first.offset) !== length) {
      throw corrupt(file, `block at byte ${first.offset}`);
    }
    this.#readAt = first.offset;
    this.#nextRead = next;
  }

  get #table(): OpenTable {
    return this.#tables[this.#nextTable - 1]!;
  }

  #corrupt(): Error {
    const { block } = this.#blocks[this.#nextBlock - 1]!;
    return corrupt(this.#table.file, `block at byte ${block.offset}`);
  }
}

/** The blocks that can hold keys of the range; a block's index key is at least its last key. */
export function blocksIn(
  blocks: readonly IndexEntry[],
  { gte, lt }: StoredRange,
): readonly IndexEntry[] {
  // The first block whose index key is at or above the end may still begin inside the range.
  return blocks.slice(firstFrom(blocks, gte), firstFrom(blocks, lt) + 1);
}

/** The index of the first block whose index key is at or above a key. */
function firstFrom(blocks: readonly IndexEntry[], key: Buffer): number {
  let start = 0;
  for (let end = blocks.length; start < end;) {
    const middle = (start + end) >>> 1;
    if (blocks[middle]!.key.subarray(0, -SUFFIX_BYTES).compare(key) < 0) start = middle + 1;
    else end = middle;
  }
  return start;
}
