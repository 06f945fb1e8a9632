import { asBuffer, freeMemory } from "@kvorum/base";
import { crc32c } from "@kvorum/base/checksum";
import type { Coding, PackedRecords } from "../../port/packed-formats.ts";
import { BUCKETS, type View } from "../../port/port.ts";
import { BUCKET_IDS } from "../../shared/checksum/bucket-id.ts";
import { packedOf } from "../../shared/scan/packed-batch.ts";
import type { ChunkMemory } from "../boltfile/chunk-memory.ts";
import { ChunkOutput } from "../boltfile/page-writer.ts";
import { type Codec, codecOf } from "./codings.ts";
import {
  BLOCK_HEADER_BYTES,
  type BlockHeader,
  CHECKED_HEADER_BYTES,
  CODING_NONE,
  CODING_SEALED,
  END_BYTES,
  END_MARK,
  LENGTHS_BYTES,
  writeHeader,
} from "./format.ts";

/**
 * Encodes the records of all buckets as a stream of blocks, in buffers that `memory` can reuse.
 * Memory: a few chunks. It compresses synchronously, a few milliseconds per block, so it belongs in
 * a scan thread.
 * @throws (while iterating) errors of the source
 */
export async function* writeBlocks(
  source: Pick<View, "scan">,
  memory: ChunkMemory,
  coding: Coding,
): AsyncGenerator<Buffer, void, undefined> {
  const output = new ChunkOutput(memory);
  const writer = new BlockWriter(output, codecOf(coding));
  for (const bucket of BUCKETS) {
    for await (const batch of source.scan(bucket)) {
      const records = packedOf(batch);
      writer.add(BUCKET_IDS[bucket], records);
      records.recycle?.();
      yield* output.takeReady();
    }
  }
  writer.end();
  output.flush();
  yield* output.takeReady();
}

/** Memory for the content of a usual block, a batch of the port with its table. */
const CONTENT_BYTES = (1 << 20) + (1 << 17);
/** What saves less than a tenth isn't worth the time of decompressing it. */
const WORTHWHILE_RATIO = 0.9;
/**
 * Stored records above this fraction of their plain bytes are mostly plain: compress their block.
 */
const SEALED_SHARE_MAX = 0.8;
/**
 * One in this many of the blocks that shrink by more than this factor is sent uncompressed. Both
 * ends treat silence as a failure, and one chunk could otherwise hold 10 GB of a repeated byte.
 */
const SHRINK_FACTOR_MAX = 32;

class BlockWriter {
  readonly #output: ChunkOutput;
  readonly #codec: Codec | undefined;
  readonly #memory = Buffer.allocUnsafeSlow(CONTENT_BYTES);
  #checksum = 0;
  #records = 0;
  #bytes = 0;
  #tinyBlocks = 0;

  constructor(output: ChunkOutput, codec: Codec | undefined) {
    this.#output = output;
    this.#codec = codec;
  }

  add(bucketId: number, records: PackedRecords): void {
    const { sealed } = records;
    const share = sealed === undefined ? 1 : contentBytesOf(sealed) / contentBytesOf(records);
    if (sealed === undefined || share > SEALED_SHARE_MAX) this.#addCompressed(bucketId, records);
    else {
      const pays = this.#pays(share);
      const content = this.#contentOf(pays ? sealed : records);
      const coding = pays ? CODING_SEALED : CODING_NONE;
      this.#write(content, {
        contentBytes: content.length,
        records: records.count,
        bucketId,
        coding,
      });
    }
  }

  end(): void {
    const payload = Buffer.alloc(END_BYTES);
    payload.writeBigUInt64LE(BigInt(this.#records), 0);
    payload.writeBigUInt64LE(BigInt(this.#bytes), 8);
    const sizes = { contentBytes: END_BYTES, records: 0 };
    this.#write(payload, { ...sizes, bucketId: END_MARK, coding: CODING_NONE });
  }

  #addCompressed(bucketId: number, records: PackedRecords): void {
    const content = this.#contentOf(records);
    const header = { contentBytes: content.length, records: records.count, bucketId };
    if (this.#codec === undefined) {
      this.#write(content, { ...header, coding: CODING_NONE });
      return;
    }
    const compressed = this.#codec.compress(content);
    const pays = this.#pays(compressed.length / content.length);
    const coding = pays ? this.#codec.id : CODING_NONE;
    this.#write(pays ? compressed : content, { ...header, coding });
    freeMemory(compressed);
  }

  /** Whether to send the next block in an encoding that has this fraction of its plain size. */
  #pays(share: number): boolean {
    const isTiny = share * SHRINK_FACTOR_MAX < 1;
    return isTiny ? ++this.#tinyBlocks % SHRINK_FACTOR_MAX !== 0 : share < WORTHWHILE_RATIO;
  }

  #write(payload: Buffer, header: Omit<BlockHeader, "payloadBytes">): void {
    this.#records += header.records;
    this.#bytes += header.contentBytes;
    const at = this.#output.reserve(BLOCK_HEADER_BYTES + payload.length);
    const { chunk } = this.#output;
    writeHeader(chunk, at, { ...header, payloadBytes: payload.length });
    const checked = chunk.subarray(at, at + CHECKED_HEADER_BYTES);
    this.#checksum = crc32c(payload, crc32c(checked, this.#checksum));
    chunk.writeUInt32LE(this.#checksum, at + CHECKED_HEADER_BYTES);
    chunk.set(payload, at + BLOCK_HEADER_BYTES);
  }

  /** Valid until the next call. Contiguous records are copied in one go. */
  #contentOf(records: PackedRecords): Buffer {
    const { bytes, bounds, count } = records;
    const length = contentBytesOf(records);
    const content =
      length > CONTENT_BYTES ? Buffer.allocUnsafeSlow(length) : this.#memory.subarray(0, length);
    const source = asBuffer(bytes);
    let to = count * LENGTHS_BYTES;
    let runStart = bounds[0] ?? 0;
    let runEnd = runStart;
    for (let i = 0, at = 0; i < 3 * count; i += 3, at += LENGTHS_BYTES) {
      const keyStart = bounds[i]!;
      const valueStart = bounds[i + 1]!;
      const valueEnd = bounds[i + 2]!;
      content.writeUInt32LE(valueStart - keyStart, at);
      content.writeUInt32LE(valueEnd - valueStart, at + 4);
      if (keyStart !== runEnd) {
        to += source.copy(content, to, runStart, runEnd);
        runStart = keyStart;
      }
      runEnd = valueEnd;
    }
    source.copy(content, to, runStart, runEnd);
    return content;
  }
}

function contentBytesOf({ bounds, count }: PackedRecords): number {
  let length = count * LENGTHS_BYTES;
  for (let i = 0; i < 3 * count; i += 3) length += bounds[i + 2]! - bounds[i]!;
  return length;
}
