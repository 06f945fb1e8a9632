import { zstdDecompressSync } from "node:zlib";

/** A block's location in a table. The size excludes its trailer. */
export interface BlockHandle {
  readonly position: number;
  readonly sizeBytes: number;
}

/**
 * RocksDB's number for each value of the setting `compression`. Source:
 * include/rocksdb/compression_type.h.
 */
export const COMPRESSIONS = { zstd: 7, lz4: 4, snappy: 1, none: 0 } as const;

/**
 * Decompresses a block into its own buffer. Undefined for a compression that Node lacks.
 *
 *     packed with zstd = length of the content (varint) | frame
 */
export function unpack(block: Buffer, compression: number): Buffer | undefined {
  if (compression === COMPRESSIONS.none) return Buffer.from(block);
  if (compression !== COMPRESSIONS.zstd) return undefined;
  return zstdDecompressSync(block.subarray(block.findIndex((byte) => byte < 0x80) + 1));
}

/**
 * The handles of the meta index, by the names of their blocks. Lengths are varints, and a key
 * begins with `shared` bytes of the one before. Source: table/block_based/block_builder.cc.
 *
 *     block  = entry ... | restart offset (4) ... | count of restarts (4)
 *     entry  = shared | length of the rest | length of the handle | rest of the key | handle
 *     handle = position (varint) | size (varint)
 */
export function readMetaIndex(block: Buffer): Map<string, BlockHandle> {
  const handles = new Map<string, BlockHandle>();
  let name = "";
  for (const entries = new Entries(block); !entries.isAtEnd;) {
    const [shared, restBytes] = [entries.varint(), entries.varint(), entries.varint()];
    name = name.slice(0, shared) + entries.bytes(restBytes).toString("latin1");
    handles.set(name, entries.handle());
  }
  return handles;
}

/**
 * The handles of the data blocks. Each entry is a restart point, so its key shares no prefix:
 *
 *     entry = 0 | length of the key | key | handle
 */
export function readIndex(block: Buffer): BlockHandle[] {
  const handles: BlockHandle[] = [];
  for (const entries = new Entries(block); !entries.isAtEnd;) {
    const [, keyBytes] = [entries.varint(), entries.varint()];
    entries.bytes(keyBytes);
    handles.push(entries.handle());
  }
  return handles;
}

/**
 * Parses an index block. It never throws: another format yields handles that fail the later checks.
 */
class Entries {
  readonly #entries: Buffer;
  #at = 0;

  constructor(block: Buffer) {
    // The four highest bits are flags. Source: table/block_based/data_block_footer.h.
    const restarts = block.length < 4 ? 0 : block.readUInt32LE(block.length - 4) & 0x0fff_ffff;
    this.#entries = block.subarray(0, Math.max(block.length - 4 - 4 * restarts, 0));
  }

  get isAtEnd(): boolean {
    return this.#at >= this.#entries.length;
  }

  handle(): BlockHandle {
    return { position: this.varint(), sizeBytes: this.varint() };
  }

  bytes(count: number): Buffer {
    this.#at += count;
    return this.#entries.subarray(this.#at - count, this.#at);
  }

  varint(): number {
    let value = 0;
    for (let scale = 1; scale < 2 ** 56; scale *= 0x80) {
      const byte = this.#entries[this.#at++] ?? 0;
      value += (byte & 0x7f) * scale;
      if (byte < 0x80) break;
    }
    return value;
  }
}
