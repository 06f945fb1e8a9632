import { randomBytes } from "node:crypto";
import { Writable } from "node:stream";
import { expect, test } from "vitest";
import { peerLimits } from "../limits.ts";
import { type Chunk, PacedChunks, writeChunk } from "./paced-chunks.ts";

test("a slow socket reports its progress chunk by chunk, and gets all in order", async () => {
  const writes: Buffer[] = [];
  const socket = new Writable({
    writev(parts, done) {
      writes.push(Buffer.concat(parts.map(({ chunk }) => chunk)));
      setImmediate(done);
    },
  });
  const taken: Chunk[] = [];
  const paced = new PacedChunks(socket, (chunk) => taken.push(chunk));
  const sent = [[10], [7, 5_000_000, 3], ...Array(30).fill([200_000]), [1 << 21]].map((lengths) =>
    lengths.map((length: number) => randomBytes(length)),
  );
  for (const parts of sent) paced.write({ parts, bytes: Buffer.concat(parts).length, messages: 2 });
  const messages = () => taken.reduce((sum, chunk) => sum + chunk.messages, 0);
  await expect.poll(messages).toBe(2 * sent.length);
  const longest = Math.max(...writes.map(({ length }) => length));
  expect(longest).toBeLessThan(2 * peerLimits.streamPieceBytes + 100);
  const body = Buffer.concat(taken.flatMap(({ parts }) => parts));
  expect(body.equals(Buffer.concat(sent.flat()))).toBe(true);
});

const { referencedDataBytesMin } = peerLimits;

test.each([2, 16, referencedDataBytesMin - 1, referencedDataBytesMin, 100_000])(
  "a chunk of %i bytes is sent with one write, and reported as consumed after it",
  async (bytes) => {
    const writes: string[] = [];
    const socket = new Writable({
      writev(pieces, done) {
        writes.push(Buffer.concat(pieces.map(({ chunk }) => chunk)).toString("latin1"));
        done();
      },
    });
    const parts = [Buffer.from("a"), Buffer.alloc(bytes - 1, "b")];
    await new Promise<void>((resolve) => writeChunk(socket, { parts, bytes }, resolve));
    expect(writes).toEqual([`${bytes.toString(16)}\r\na${"b".repeat(bytes - 1)}\r\n`]);
  },
);
