import { expect, test } from "vitest";
import { grpcMessage } from "../testing/raw-client.ts";
import { MessageReader } from "./message-reader.ts";

/** @returns the bytes of all buffers before the last, and the most held for a byte that had come */
function read(length: number, pieceBytes: number, mayReserve: boolean) {
  const message = Buffer.alloc(length, "0123456");
  const bytes = grpcMessage(message);
  const matches: boolean[] = [];
  const sink = {
    onPrefix: () => true,
    onMessage: (_: unknown, __: number, got: Buffer) => matches.push(got.equals(message)) > 0,
    mayReserve: () => mayReserve,
  };
  const reader = new MessageReader();
  const steps = new Set<number>();
  let factor = 0;
  for (let at = 0; at < bytes.length;) {
    at = reader.take(bytes, at, Math.min(at + pieceBytes, bytes.length), sink, undefined);
    if (reader.heldBytes < length) steps.add(reader.heldBytes);
    factor = Math.max(factor, reader.heldBytes / at);
  }
  expect(matches).toEqual([true]);
  return { outgrownBytes: [...steps].reduce((sum, step) => sum + step), factor };
}

test.each([
  [20_000, 1],
  [70_000, 5],
  [200_000, 16_384],
  [1_100_000, 16_384],
])("memory follows what has come of %i bytes, in pieces of %i", (length, pieceBytes) => {
  expect(read(length, pieceBytes, false).factor).toBeLessThanOrEqual(2);
  const { outgrownBytes, factor } = read(length, pieceBytes, true);
  expect(factor).toBeLessThanOrEqual(8);
  expect(outgrownBytes).toBeLessThan(length / 6);
});
