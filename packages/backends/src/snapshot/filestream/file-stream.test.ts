import { createPrng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { noise } from "@kvorum/conformance";
import { expect, test } from "vitest";
import type { SentFile } from "../../port/packed-formats.ts";
import { ChunkMemory } from "../boltfile/chunk-memory.ts";
import { bytesOf, sourceOf } from "../recordstream/test-stream.ts";
import { PAYLOAD_BYTES_MAX, PIECE_HEADER_BYTES } from "./format.ts";
import { readPieces } from "./read-pieces.ts";
import { endMark, writePieces } from "./write-pieces.ts";

const seed = testSeed();

function fileOf(name: string, content: Buffer): SentFile {
  const read = (into: Buffer, position: number) => content.copy(into, 0, position);
  return {
    owner: name === "index" ? "checkpoint" : "engine",
    name,
    sizeBytes: content.length,
    read,
  };
}

async function streamOf(files: readonly SentFile[]): Promise<Buffer> {
  const memory = new ChunkMemory();
  return Buffer.concat([await bytesOf({ chunks: writePieces(files, memory), memory }), endMark()]);
}

/** The files that have come whole, by owner and name. */
async function filesOf(stream: Buffer): Promise<Map<string, Buffer>> {
  const files = new Map<string, Buffer>();
  let parts: Buffer[] = [];
  for await (const { owner, name, payload, isLast } of readPieces(sourceOf(stream))) {
    parts.push(payload);
    if (!isLast) continue;
    files.set(`${owner} ${name}`, Buffer.concat(parts));
    parts = [];
  }
  return files;
}

test("files of every size arrive as they are", async () => {
  const sizes = [0, 1, PAYLOAD_BYTES_MAX, PAYLOAD_BYTES_MAX + 1, 3_000_000, 0];
  const contents = sizes.map((bytes, i) => noise(bytes, i));
  const sent = contents.map((content, i) => fileOf(i === 4 ? "index" : `${i}.ldb`, content));
  const files = await filesOf(await streamOf(sent));
  expect([...files.keys()]).toEqual(sent.map(({ owner, name }) => `${owner} ${name}`));
  expect([...files.values()].every((content, i) => content.equals(contents[i]!))).toBe(true);
});

test(`any changed bit, and any cut, is refused (seed ${seed})`, async () => {
  const stream = await streamOf([fileOf("a", noise(40, 1)), fileOf("index", noise(9, 2))]);
  const random = createPrng(seed);
  for (let at = 0; at < stream.length; at++) {
    const changed = Buffer.from(stream);
    changed[at]! ^= 1 << random.below(8);
    await expect(filesOf(changed), `byte ${at}`).rejects.toThrow(/snapshot of a member|EOF/);
    await expect(filesOf(stream.subarray(0, at))).rejects.toThrow("EOF");
  }
  await expect(filesOf(Buffer.concat([stream, endMark()]))).rejects.toThrow("more than expected");
});

test("a file with a piece missing is refused", async () => {
  const stream = await streamOf([fileOf("a", noise(3 * PAYLOAD_BYTES_MAX, 1))]);
  const pieceBytes = PIECE_HEADER_BYTES + 1 + PAYLOAD_BYTES_MAX;
  const without = (i: number) =>
    Buffer.concat([stream.subarray(0, i * pieceBytes), stream.subarray((i + 1) * pieceBytes)]);
  await expect(filesOf(without(0))).rejects.toThrow("of a comes out of order");
  await expect(filesOf(without(1))).rejects.toThrow("of a comes out of order");
  await expect(filesOf(without(2))).rejects.toThrow("the end of a is missing");
});

test.each(["", "..", "../wal", "/a", "a/b", "a\\b", "a\n"])(
  "no file is called %j",
  async (name) => {
    const stream = await streamOf([fileOf(name, noise(5, 1))]);
    await expect(filesOf(stream)).rejects.toThrow(`no file is called ${JSON.stringify(name)}`);
  },
);

test("a file that is shorter than it says is not sent", async () => {
  const short = { ...fileOf("a", noise(5, 1)), sizeBytes: 6 };
  await expect(streamOf([short])).rejects.toThrow("a ends at byte 5, not at 6");
});
