import { createPrng } from "@kvorum/base";
import { expect, test } from "vitest";
import { GatheredSink } from "./gathered-sink.ts";

test("texts and bytes of any length come out in order, also for a sink that keeps them", () => {
  const prng = createPrng(1);
  const kept: Uint8Array[] = [];
  const write = (bytes: string | Uint8Array) => void kept.push(bytes as Uint8Array);
  const sink = new GatheredSink({ write, isTerminal: false, columns: 80 });
  const pieces = Array.from({ length: 500 }, (_, at) => {
    const length = [0, 1, 100, 21_845, 21_846, 65_535, 65_536][prng.below(7)]!;
    return [Buffer.alloc(length, at), "€".repeat(length), "\n"][prng.below(3)]!;
  });
  for (const piece of pieces) sink.write(piece);
  sink.flush();
  const expected = Buffer.concat(pieces.map((piece) => Buffer.from(piece)));
  expect(Buffer.concat(kept).equals(expected)).toBe(true);
});
