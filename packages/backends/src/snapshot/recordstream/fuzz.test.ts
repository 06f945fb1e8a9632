import { brotliCompressSync, constants } from "node:zlib";
import { crc32c } from "@kvorum/base/checksum";
import { FUZZ_TIMEOUT_MS, fuzz, type Mutator } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { BackendError } from "../../port/port.ts";
import { BUCKET_IDS } from "../../shared/checksum/bucket-id.ts";
import {
  CHECKSUM_BYTES,
  compressSealed,
  writeSealed,
} from "../../shared/checksum/record-checksum.ts";
import { textOf } from "../../shared/compression/test-values.ts";
import { randomRecords } from "../boltfile/test-support.ts";
import { FILE_NAME, PIECE_HEADER_BYTES, sealPiece } from "../filestream/format.ts";
import { readPieces } from "../filestream/read-pieces.ts";
import { endMark, waitMark } from "../filestream/write-pieces.ts";
import type { ByteSource } from "./byte-source.ts";
import { codecOf } from "./codings.ts";
import {
  BLOCK_HEADER_BYTES,
  CHECKED_HEADER_BYTES,
  CODING_NONE,
  CODING_SEALED,
  corruptStream,
  END_BYTES,
  END_MARK,
  writeHeader,
} from "./format.ts";
import { readBlocks } from "./read-blocks.ts";
import { sourceOf } from "./test-stream.ts";

// The two streams in which a member gets a snapshot from Kvorum. A backup's base is one of records.

test("a mutated snapshot stream is read or refused", { timeout: FUZZ_TIMEOUT_MS }, async () => {
  const outcomes = await fuzz({ name: "snapshot streams", inputs: 1_500, run });
  const reached = ["records: read", "files: read", "leaves its block", "fit its checksum", "order"];
  for (const outcome of reached) expect(outcomes).toContain(outcome);
});

async function run(mutator: Mutator, count: (outcome: string) => void): Promise<void> {
  const form = mutator.oneIn(4) ? "files" : "records";
  const whole = form === "files" ? fileStream(mutator) : recordStream(mutator);
  const source = refusingSource(mutator.oneIn(10) ? mutator.bytes(whole) : whole);
  try {
    if (form === "files") {
      for await (const { name } of readPieces(source)) expect(name).toMatch(FILE_NAME);
    } else {
      for await (const block of readBlocks(source)) {
        expect(block.values).toHaveLength(block.keys.length);
        block.packed?.recycle?.();
      }
    }
    count(`${form}: read`);
  } catch (error) {
    if (!(error instanceof BackendError) || error.code !== "FORMAT") throw error;
    count(`${form}: ${error.message.replace(/^.*?: /, "").replace(/of \S+ (comes|is)/, "$1")}`);
  }
}

/** Its own refusals can be told from a crash of the reader. */
function refusingSource(bytes: Buffer): ByteSource {
  const source = sourceOf(bytes);
  const refuse = (error: Error): never => {
    throw corruptStream(error.message);
  };
  return {
    read: (count) => source.read(count).catch(refuse),
    end: () => source.end().catch(refuse),
  };
}

/** Every checksum of a block is right, whatever was changed before. */
/** Members only read this coding. */
const BROTLI = {
  id: 1,
  compress: (content: Buffer) =>
    brotliCompressSync(content, { params: { [constants.BROTLI_PARAM_QUALITY]: 0 } }),
};

function recordStream(mutator: Mutator): Buffer {
  const parts: Buffer[] = [];
  const totals = { records: 0, bytes: 0 };
  let checksum = 0;
  const add = (header: Parameters<typeof writeHeader>[2], payload: Buffer) => {
    const head = Buffer.alloc(BLOCK_HEADER_BYTES);
    writeHeader(head, 0, header);
    const [at, bytes] = mutator.pick([
      [0, 4],
      [4, 4],
      [8, 4],
      [12, 1],
      [13, 1],
    ] as const);
    if (mutator.oneIn(8)) mutator.overwrite(head, { at, bytes });
    checksum = crc32c(payload, crc32c(head.subarray(0, CHECKED_HEADER_BYTES), checksum));
    head.writeUInt32LE(checksum, CHECKED_HEADER_BYTES);
    parts.push(head, payload);
  };
  for (let blocks = mutator.below(4); blocks > 0; blocks--) {
    const isSealed = mutator.oneIn(3);
    const { content, records } = contentOf(mutator, { isSealed });
    const codec = isSealed ? undefined : mutator.pick([undefined, BROTLI, codecOf("zstd")]);
    const valid = codec?.compress(content) ?? content;
    const payload = mutator.oneIn(10) ? mutator.bytes(valid) : valid;
    const bucketId = isSealed ? BUCKET_IDS.key : mutator.pick(Object.values(BUCKET_IDS));
    const coding = isSealed ? CODING_SEALED : (codec?.id ?? CODING_NONE);
    add(
      { payloadBytes: payload.length, contentBytes: content.length, records, bucketId, coding },
      payload,
    );
    totals.records += records;
    totals.bytes += content.length;
  }
  const end = Buffer.alloc(END_BYTES);
  end.writeBigUInt64LE(BigInt(totals.records));
  end.writeBigUInt64LE(BigInt(totals.bytes), 8);
  const sizes = { payloadBytes: END_BYTES, contentBytes: END_BYTES };
  add({ ...sizes, records: 0, bucketId: END_MARK, coding: CODING_NONE }, end);
  return Buffer.concat(parts);
}

function contentOf(mutator: Mutator, { isSealed }: { readonly isSealed: boolean }) {
  const sizes = { count: 1 + mutator.below(6), keyBytesMax: 20, valueBytesMax: 600 };
  const records = randomRecords(mutator, sizes).map(([key, value]) =>
    isSealed ? [key, storedOf(mutator, key, value)] : [key, value],
  );
  const fields = records.flat();
  const table = Buffer.alloc(4 * fields.length);
  for (const [i, { length }] of fields.entries()) table.writeUInt32LE(length, 4 * i);
  if (mutator.oneIn(8))
    mutator.overwrite(table, { at: 4 * mutator.below(fields.length), bytes: 4 });
  const content = Buffer.concat([table, ...fields]);
  return { content: mutator.oneIn(15) ? mutator.bytes(content) : content, records: records.length };
}

/** A value or its zstd frame, with the checksum of the value. */
function storedOf(mutator: Mutator, key: Buffer, short: Buffer): Buffer {
  const value = mutator.oneIn(2) ? textOf(400 + mutator.below(900), mutator.below(9)) : short;
  const sealed = Buffer.alloc(value.length + CHECKSUM_BYTES);
  writeSealed(sealed, 0, { bucket: "key", key, value });
  const stored = compressSealed(BUCKET_IDS.key, key, sealed);
  // The frame's header has the value's length.
  if (mutator.oneIn(12))
    mutator.overwrite(stored, { at: 4 + mutator.below(6), bytes: mutator.pick([1, 2, 4]) });
  return mutator.oneIn(12) ? mutator.bytes(stored) : stored;
}

function fileStream(mutator: Mutator): Buffer {
  const near = (valid: number, bound: number) =>
    mutator.oneIn(20) ? Number(mutator.integer(BigInt(valid)) % BigInt(bound)) : valid;
  const pieces = mutator.some(4, () => {
    const valid = Buffer.from(mutator.pick(["000001.ldb", "index", "CURRENT"]));
    const name = mutator.oneIn(8) ? mutator.bytes(valid).subarray(0, 255) : valid;
    const payloads = [mutator.noise(50), ...mutator.some(3, () => mutator.noise(50))];
    const fileBytes = Buffer.concat(payloads).length;
    let position = 0;
    return payloads.map((payload) => {
      const piece = Buffer.concat([Buffer.alloc(PIECE_HEADER_BYTES), name, payload]);
      sealPiece(piece, {
        payloadBytes: near(payload.length, 2 ** 32),
        position: near(position, 2 ** 48),
        fileBytes: near(fileBytes, 2 ** 48),
        nameBytes: near(name.length, 256),
        owner: mutator.oneIn(20) ? mutator.pick([undefined, "wait", "checkpoint"]) : "engine",
      });
      position += payload.length;
      return mutator.oneIn(10) ? Buffer.concat([waitMark(), piece]) : piece;
    });
  });
  return Buffer.concat([...pieces.flat(), endMark()]);
}
