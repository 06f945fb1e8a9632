import type { IHasher } from "hash-wasm";
import type { FileWindow } from "./file-window.ts";
import { type BlockHandle, readIndex, readMetaIndex, unpack } from "./table-index.ts";

/**
 * The table (SST) format, version 6 and later. Numbers are little-endian. Source: table/format.cc
 * in RocksDB.
 *
 *     file   = block of records ... | other blocks, with their index | meta index | footer
 *     block  = content | compression (1) | checksum of both (4)
 *     footer = kind of checksums (1) | magic (4) | checksum of the footer (4) | salt (4)
 *              | size of the meta index (4) | zeros (24) | version (4) | magic (8)
 */
const FOOTER_BYTES = 53;
const TRAILER_BYTES = 5;
const INDEX_NAME = "rocksdb.index";

/**
 * Whether every byte of the file is as RocksDB wrote it: the indexed blocks match their checksums
 * and leave no gap. Only the index is decompressed.
 * @param hasher computes 64-bit XXH3; it may be shared with concurrent checks
 * @throws errors of the file, and of zstd
 */
export async function isWholeTable(file: FileWindow, hasher: IHasher): Promise<boolean> {
  const footerAt = file.sizeBytes - FOOTER_BYTES;
  const footer = await file.read(footerAt, FOOTER_BYTES);
  if (footer === undefined) return false;
  const blocks = new Blocks(file, hasher, footer.readUInt32LE(9));
  const withoutChecksum = Buffer.from(footer).fill(0, 5, 9);
  if (blocks.checksumOf(withoutChecksum, footerAt) !== footer.readUInt32LE(5)) return false;

  const sizeBytes = footer.readUInt32LE(13);
  const handles = await handlesFrom(blocks, {
    position: footerAt - TRAILER_BYTES - sizeBytes,
    sizeBytes,
  });
  let position = 0;
  for (const handle of handles.sort((left, right) => left.position - right.position)) {
    if (handle.position !== position || (await blocks.read(handle)) === undefined) return false;
    position += handle.sizeBytes + TRAILER_BYTES;
  }
  return handles.length > 0 && position === footerAt;
}

/** Returns the handles of all blocks; none if an index can't be read. */
async function handlesFrom(blocks: Blocks, metaHandle: BlockHandle): Promise<BlockHandle[]> {
  const metaIndex = await blocks.content(metaHandle);
  if (metaIndex === undefined) return [];
  const others = readMetaIndex(metaIndex);
  const indexHandle = others.get(INDEX_NAME);
  const index = indexHandle && (await blocks.content(indexHandle));
  return index === undefined ? [] : [...readIndex(index), ...others.values(), metaHandle];
}

class Blocks {
  readonly #file: FileWindow;
  readonly #hasher: IHasher;
  readonly #salt: number;

  constructor(file: FileWindow, hasher: IHasher, salt: number) {
    this.#file = file;
    this.#hasher = hasher;
    this.#salt = salt;
  }

  /**
   * Reads a block without its checksum; valid until the next call. Undefined if the block is
   * corrupt.
   */
  async read({ position, sizeBytes }: BlockHandle): Promise<Buffer | undefined> {
    const block = await this.#file.read(position, sizeBytes + TRAILER_BYTES);
    if (block === undefined) return undefined;
    const checked = block.subarray(0, sizeBytes + 1);
    const isRight = this.checksumOf(checked, position) === block.readUInt32LE(checked.length);
    return isRight ? checked : undefined;
  }

  async content(handle: BlockHandle): Promise<Buffer | undefined> {
    const block = await this.read(handle);
    return block && unpack(block.subarray(0, -1), block.at(-1)!);
  }

  /**
   * The checksum of a block at `position`. Source: ComputeBuiltinChecksum and
   * ChecksumModifierForContext.
   */
  checksumOf(bytes: Buffer, position: number): number {
    const hash = this.#hasher.init().update(bytes.subarray(0, -1)).digest("binary");
    const low = (hash[4]! << 24) | (hash[5]! << 16) | (hash[6]! << 8) | hash[7]!;
    const context = this.#salt ^ (position + Math.floor(position / 2 ** 32));
    return ((low ^ Math.imul(bytes.at(-1)!, 0x6b9083d9)) + context) >>> 0;
  }
}
