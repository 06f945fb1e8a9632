import type { Socket } from "node:net";
import { type Duplex, PassThrough, Writable } from "node:stream";
import { describe, expect, it } from "vitest";
import { ChunkPool, Output } from "./output.ts";

const CHUNK_BYTES = 64 * 1024;

function write(output: Output, text: string): void {
  const bytes = Buffer.from(text, "latin1");
  output.appendCopy(bytes, 0, bytes.length);
}

/** What `output` hands to its socket. */
function flushed(output: Output): string {
  const socket: Duplex = new PassThrough();
  output.flushTo(socket as Socket);
  return String(socket.read(socket.readableLength) ?? "");
}

describe("outputs of many connections", () => {
  it("share memory when all have something to say in one turn, and mix up nothing", () => {
    const pool = new ChunkPool(CHUNK_BYTES);
    const outputs = Array.from({ length: 1_000 }, () => new Output(pool));
    const memories = new Set<ArrayBufferLike>();
    for (const word of ["head", "body"]) {
      for (const [i, output] of outputs.entries()) {
        write(output, `${word} of ${i};`);
        memories.add(output.bytes.buffer);
      }
    }
    expect(memories.size).toBeLessThan(100);
    const texts = outputs.map(flushed);
    expect(texts).toEqual(outputs.map((_, i) => `head of ${i};body of ${i};`));
  });

  it("leave a chunk to those who took it since", () => {
    const pool = new ChunkPool(CHUNK_BYTES);
    const [busy, other] = [new Output(pool), new Output(pool)];
    for (let turn = 0; turn < 200; turn++) {
      write(busy, "a");
      const { bytes } = busy;
      write(other, "b");
      write(busy, "c");
      expect(busy.bytes).toBe(bytes);
      expect([flushed(busy), flushed(other)]).toEqual(["ac", "b"]);
    }
  });
});

it.each([100, 4_200, 7_000, 16_393])("pieces of %i bytes go on using the same memory", (bytes) => {
  const output = new Output(new ChunkPool(CHUNK_BYTES));
  const socket = new Writable({ write: (_piece, _encoding, done) => done() });
  const piece = Buffer.alloc(bytes);
  const memories = new Set<ArrayBufferLike>();
  for (let turn = 0; turn < 50; turn++) {
    while (output.pendingBytes < 4 * CHUNK_BYTES) {
      output.appendCopy(piece, 0, bytes);
      memories.add(output.bytes.buffer);
    }
    output.flushTo(socket as Socket);
  }
  expect(memories.size).toBeLessThanOrEqual(7);
});
