import { expect, it } from "vitest";
import type { Output } from "./http2/output.js";
import { SendQueue } from "./send-queue.js";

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
