import { setImmediate } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, it } from "vitest";
import type { Output } from "../http2/output.ts";
import { SendQueue } from "./send-queue.ts";

const READ_BYTES = 65_536;

it("a queue that backs up lets go of the memory that short pieces were cut from", () => {
  const queue = new SendQueue();
  const pieces = Array.from({ length: 500 }, (_, i) =>
    Buffer.alloc(READ_BYTES, i).subarray(0, i % 100 === 99 ? 10_000 : 1 + i),
  );
  for (const piece of pieces) queue.push(piece);
  const moved: Uint8Array[] = [];
  const output = { appendReference: (bytes: Uint8Array) => void moved.push(bytes) };
  while (queue.bytes > 0) queue.moveTo(output as Output, Math.min(queue.bytes, 777), 0);
  expect(Buffer.concat(moved)).toEqual(Buffer.concat(pieces));
  const held = [...new Set(moved.map(({ buffer }) => buffer))];
  expect(held.reduce((sum, { byteLength }) => sum + byteLength, 0)).toBeLessThan(30 * READ_BYTES);
});

it("pieces that fill their buffers are not copied, since other streams may have them, too", () => {
  const queue = new SendQueue();
  const buffers = Array.from({ length: 16 }, (_, i) => Buffer.alloc(READ_BYTES, i));
  for (const buffer of buffers) {
    for (let at = 0; at < READ_BYTES; at += 2_048) queue.push(buffer.subarray(at, at + 2_048));
  }
  const moved: Uint8Array[] = [];
  const output = { appendReference: (bytes: Uint8Array) => void moved.push(bytes) };
  queue.moveTo(output as Output, queue.bytes, 0);
  expect(Buffer.concat(moved).equals(Buffer.concat(buffers))).toBe(true);
  const copies = moved.filter((piece) => !buffers.some(({ buffer }) => buffer === piece.buffer));
  expect(copies.length).toBeLessThanOrEqual(buffers.length);
});

it("a queue that never runs empty lets go of what it has sent", async () => {
  const queue = new SendQueue();
  const pieces = [1, 2, 3].map(() => new WeakRef(Buffer.alloc(READ_BYTES)));
  for (const piece of pieces) queue.push(piece.deref()!);
  queue.moveTo({ appendReference: (_) => {} } as Output, queue.bytes - 1, 0);
  await setImmediate();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc")();
  expect(pieces.map((piece) => piece.deref() !== undefined)).toEqual([false, false, true]);
  expect(queue.bytes).toBe(1);
});
