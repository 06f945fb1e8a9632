import { freeMemory, messageOf } from "@kvorum/base";
import { crc32c } from "@kvorum/base/checksum";
import type { PackedRecords } from "../../port/packed-formats.ts";
import type { Bucket } from "../../port/port.ts";
import { BUCKET_NAMES } from "../../shared/checksum/bucket-id.ts";
import { PackedBatch } from "../../shared/scan/packed-batch.ts";
import type { ByteSource } from "./byte-source.ts";
import { decoderWith } from "./codings.ts";
import {
  BLOCK_HEADER_BYTES,
  type BlockHeader,
  CHECKED_HEADER_BYTES,
  CODING_SEALED,
  corruptStream,
  END_BYTES,
  END_MARK,
  LENGTHS_BYTES,
  type RecordBlock,
  readHeader,
} from "./format.ts";
import { Unsealer } from "./unsealer.ts";

/**
 * Blocks that are prefetched and decompressed while the caller works on one. Source: half of the
 * thread pool; the other half is left to the WAL.
 */
const BLOCKS_AHEAD = 2;

/**
 * Reads the blocks of a stream from `writeBlocks`, up to its end mark. Later blocks are prefetched
 * and decompressed in Node's thread pool while the caller works on one. Memory: a few blocks.
 * @throws (while iterating) BackendError "FORMAT" if the stream is corrupt; errors of the source
 */
export async function* readBlocks(
  source: ByteSource,
): AsyncGenerator<RecordBlock, void, undefined> {
  const reader = new BlockReader(source);
  const unsealer = new Unsealer();
  const ahead: Promise<RecordBlock | undefined>[] = [];
  let arrived: Promise<ArrivedBlock | undefined> = reader.next();
  for (;;) {
    while (ahead.length < BLOCKS_AHEAD) {
      const block = arrived.then((each) => each && decode(each, unsealer));
      // When the caller gives up, nobody awaits these.
      block.catch(() => {});
      ahead.push(block);
      arrived = arrived.then(() => reader.next());
      arrived.catch(() => {});
    }
    const block = await ahead.shift();
    if (block === undefined) return;
    yield block;
  }
}

interface ArrivedBlock {
  readonly bucket: Bucket;
  readonly header: BlockHeader;
  readonly payload: Buffer;
}

/** Takes one block after the other from the source, and checks that all come. */
class BlockReader {
  readonly #source: ByteSource;
  #checksum = 0;
  #records = 0;
  #bytes = 0;
  #hasEnded = false;

  constructor(source: ByteSource) {
    this.#source = source;
  }

  /** Undefined at the end mark, and from then on. */
  async next(): Promise<ArrivedBlock | undefined> {
    if (this.#hasEnded) return undefined;
    const head = await this.#source.read(BLOCK_HEADER_BYTES);
    const header = readHeader(head);
    const { payloadBytes, records, contentBytes, bucketId } = header;
    const payload = payloadBytes === 0 ? NOTHING : await this.#source.read(payloadBytes);
    const checked = head.subarray(0, CHECKED_HEADER_BYTES);
    this.#checksum = crc32c(payload, crc32c(checked, this.#checksum));
    if (head.readUInt32LE(CHECKED_HEADER_BYTES) !== this.#checksum) {
      throw corruptStream(`wrong checksum behind ${this.#records} records`);
    }
    if (bucketId === END_MARK) {
      this.#checkEnd(payload);
      // A sender that finds corruption at the very end does not close the stream cleanly.
      await this.#source.end();
      this.#hasEnded = true;
      return undefined;
    }
    const bucket = BUCKET_NAMES[bucketId];
    if (bucket === undefined) throw corruptStream(`there is no bucket ${bucketId}`);
    this.#records += records;
    this.#bytes += contentBytes;
    return { bucket, header, payload };
  }

  #checkEnd(payload: Buffer): void {
    const found = `${this.#records} records of ${this.#bytes} bytes`;
    const said =
      payload.length === END_BYTES
        ? `${payload.readBigUInt64LE(0)} records of ${payload.readBigUInt64LE(8)} bytes`
        : "nothing";
    if (found !== said) throw corruptStream(`${found} have come, its end says ${said}`);
  }
}

const NOTHING = Buffer.alloc(0);

async function decode(arrived: ArrivedBlock, unsealer: Unsealer): Promise<RecordBlock> {
  const { bucket, header, payload } = arrived;
  const content = await contentOf(payload, header);
  const records = recordsOf(content, header.records);
  if (header.coding === CODING_SEALED) return unsealer.unseal(new PackedBatch(records));
  // A payload may share its memory with other bytes of the source.
  const recycle = content === payload ? undefined : () => freeMemory(content);
  return Object.assign(new PackedBatch({ ...records, recycle }), { bucket });
}

async function contentOf(payload: Buffer, header: BlockHeader): Promise<Buffer> {
  const { contentBytes } = header;
  let content: Buffer;
  try {
    content = (await decoderWith(header.coding)?.decompress(payload, contentBytes)) ?? payload;
  } catch (error) {
    throw corruptStream(messageOf(error));
  }
  if (content.length === contentBytes) return content;
  throw corruptStream(`a block has ${content.length} bytes, not ${contentBytes}`);
}

function recordsOf(content: Buffer, count: number): PackedRecords {
  const table = count * LENGTHS_BYTES;
  if (table > content.length) throw corruptStream(`${count} records don't fit into a block`);
  const bounds = new Uint32Array(3 * count);
  let at = table;
  for (let i = 0; i < count; i++) {
    const valueAt = at + content.readUInt32LE(i * LENGTHS_BYTES);
    const end = valueAt + content.readUInt32LE(i * LENGTHS_BYTES + 4);
    if (end > content.length) throw corruptStream("a record leaves its block");
    bounds[3 * i] = at;
    bounds[3 * i + 1] = valueAt;
    bounds[3 * i + 2] = end;
    at = end;
  }
  if (at !== content.length) throw corruptStream("bytes of a block belong to no record");
  return { count, bytes: content, bounds };
}
