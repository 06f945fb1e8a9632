import { fstatSync, readSync } from "node:fs";
import { REPAIR_MEMBER } from "@kvorum/base";
import { crc32c } from "@kvorum/base/checksum";
import { BackendError } from "../../../port/port.ts";
import { unmask } from "./masked-checksum.ts";
import { inflateSnappy } from "./snappy.ts";
import { readVarint } from "./varint.ts";
import { unknownFormat } from "./version-edit.ts";

const FOOTER_BYTES = 48;
const MAGIC = Buffer.from("57fb808b247547db", "hex");
/** The compression type of a Snappy block. An uncompressed block has type 0. */
const SNAPPY = 1;
/** After each block: compression type (1) and masked CRC-32C of block and type (4). */
export const TRAILER_BYTES = 5;
/** A key is followed by its kind (1) and sequence number (7, LE). */
export const SUFFIX_BYTES = 8;

/** A block's location in its file, without the trailer that follows it. */
export interface Block {
  readonly offset: number;
  readonly length: number;
}

/** A table with an open descriptor, which stays readable even if a compaction removes the file. */
export interface OpenTable {
  readonly file: string;
  readonly descriptor: number;
  /** The cached result of `readTable`, if the table has one. */
  readonly parts?: TableParts;
}

/** The metadata that locates a table's records. */
export interface TableParts {
  readonly meta: readonly Block[];
  readonly data: readonly IndexEntry[];
}

/** A data block's entry in its table's index. */
export interface IndexEntry {
  /** An internal key: at least the block's last key, and below all later keys. */
  readonly key: Buffer;
  readonly block: Block;
}

/**
 * Reads and verifies a table's footer, index and other metadata.
 *
 *     table = data blocks | filter block | metaindex block | index block | footer
 *     footer = handles of metaindex and index (varints, padded to 40) | magic (8)
 *     internal key = key | kind and sequence number (8)
 *
 * Source: LevelDB, doc/table_format.md.
 * @throws BackendError "CORRUPT" naming the table, or "ENGINE" when another LevelDB wrote it
 */
export function readTable(table: OpenTable): TableParts {
  const { metaindex, index, magic } = readFooter(table);
  const meta = entriesOf(readBlock(table, metaindex)).map(({ block }) => block);
  const data = entriesOf(readBlock(table, index));
  if (magic.equals(MAGIC)) return { meta, data };
  throw unknownFormat(table.file, `the table ends with ${magic.toString("hex")}`);
}

/**
 * Reads only a table's index block, verified and decompressed. The table's format must be known
 * already.
 * @throws as `readTable`
 */
export function readIndex(table: OpenTable): Buffer {
  return readBlock(table, readFooter(table).index);
}

function readFooter({ file, descriptor }: OpenTable): {
  readonly metaindex: Block;
  readonly index: Block;
  readonly magic: Buffer;
} {
  const { size } = fstatSync(descriptor);
  if (size < FOOTER_BYTES) throw corrupt(file, "footer");
  const footer = readAt(descriptor, size - FOOTER_BYTES, FOOTER_BYTES);
  const magic = footer.subarray(40);
  // Corruption changes only a few bytes of the magic; another format changes most.
  if (magic.filter((byte, i) => byte === MAGIC[i]).length >= 4 && !magic.equals(MAGIC)) {
    throw corrupt(file, "footer");
  }
  const metaindex = readHandle(footer, 0);
  const index = readHandle(footer, metaindex.next);
  for (const block of [metaindex, index]) {
    if (block.offset + block.length + TRAILER_BYTES > size) throw corrupt(file, "footer");
  }
  return { metaindex, index, magic };
}

/** Reads, verifies and decompresses an index or metaindex block. */
function readBlock({ file, descriptor }: OpenTable, block: Block): Buffer {
  const bytes = readAt(descriptor, block.offset, block.length + TRAILER_BYTES);
  checkBlock(file, bytes, block);
  const contents = bytes.subarray(0, block.length);
  return bytes[block.length] === SNAPPY ? inflateSnappy(contents) : contents;
}

/** The offset at which a block's trailer ends. */
export function endOf(block: Block): number {
  return block.offset + block.length + TRAILER_BYTES;
}

/**
 * @param bytes the block with its trailer
 * @throws BackendError "CORRUPT", or "ENGINE" when another LevelDB wrote it
 */
export function checkBlock(file: string, bytes: Buffer, block: Block): void {
  const covered = block.length + 1;
  const whole = bytes.length === block.length + TRAILER_BYTES;
  if (!whole || unmask(bytes.readUInt32LE(covered)) !== crc32c(bytes.subarray(0, covered))) {
    throw corrupt(file, `block at byte ${block.offset}`);
  }
  const compression = bytes[block.length]!;
  if (compression > SNAPPY) throw unknownFormat(file, `a block has compression ${compression}`);
}

/**
 * The handles in an index block, each with its key.
 *
 *     entry = shared key bytes | other key bytes | value length (varints) | key part | value
 *     block = entries | restart offsets (4 each) | number of restarts (4, LE)
 */
function entriesOf(index: Buffer): IndexEntry[] {
  const restarts = index.readUInt32LE(index.length - 4);
  const end = index.length - 4 - 4 * restarts;
  const entries: IndexEntry[] = [];
  let at = 0;
  while (at < end) {
    const { block, sharedBytes, keyStart, keyEnd, next } = entryAt(index, at);
    // Keys in the index of data blocks share no prefix, so they can stay in place.
    if (sharedBytes === 0) {
      entries.push(new EntryInPlace(block, index, { start: keyStart, end: keyEnd }));
    } else {
      const head = entries.at(-1)!.key.subarray(0, sharedBytes);
      entries.push({ key: Buffer.concat([head, index.subarray(keyStart, keyEnd)]), block });
    }
    at = next;
  }
  return entries;
}

/** An entry as it is encoded in an index block. */
export interface StoredEntry {
  readonly block: Block;
  /** Key bytes shared with the previous entry; the remainder is at [keyStart, keyEnd). */
  readonly sharedBytes: number;
  readonly keyStart: number;
  readonly keyEnd: number;
  readonly next: number;
}

export function entryAt(index: Buffer, at: number): StoredEntry {
  const shared = readVarint(index, at);
  const keyRest = readVarint(index, shared.next);
  const { value: valueBytes, next: keyStart } = readVarint(index, keyRest.next);
  const keyEnd = keyStart + keyRest.value;
  const block = readHandle(index, keyEnd);
  return { block, sharedBytes: shared.value, keyStart, keyEnd, next: keyEnd + valueBytes };
}

/**
 * An index entry that creates its key's Buffer on demand. A search looks at ten of an index's
 * hundreds of keys, so creating all of them would take most of its time.
 */
class EntryInPlace implements IndexEntry {
  readonly block: Block;
  readonly #index: Buffer;
  readonly #start: number;
  readonly #end: number;

  constructor(block: Block, index: Buffer, key: { readonly start: number; readonly end: number }) {
    this.block = block;
    this.#index = index;
    this.#start = key.start;
    this.#end = key.end;
  }

  get key(): Buffer {
    return this.#index.subarray(this.#start, this.#end);
  }
}

function readHandle(bytes: Buffer, at: number): Block & { readonly next: number } {
  const offset = readVarint(bytes, at);
  const length = readVarint(bytes, offset.next);
  return { offset: offset.value, length: length.value, next: length.next };
}

/** Reads `length` bytes, or fewer if the file ends before. */
export function readAt(descriptor: number, position: number, length: number): Buffer {
  const bytes = Buffer.allocUnsafe(length);
  return bytes.subarray(0, readSync(descriptor, bytes, 0, length, position));
}

/** The error for a corrupt part of a table. */
export function corrupt(file: string, part: string): BackendError {
  return new BackendError("CORRUPT", `${file}: the ${part} is corrupt (wrong checksum)`, {
    remedy: REPAIR_MEMBER,
  });
}
