import { Writable } from "node:stream";
import { expect, test } from "vitest";
import { peerLimits } from "../limits.js";
import { writeChunk } from "./write-chunk.js";

const { referencedDataBytesMin } = peerLimits;

test.each([2, 16, referencedDataBytesMin - 1, referencedDataBytesMin, 100_000])(
  "a chunk of %i bytes leaves with one write, and is told as taken after it",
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
