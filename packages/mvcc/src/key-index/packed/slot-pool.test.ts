import { createPrng } from "@kvorum/base";
import { expect, test } from "vitest";
import { BLOCK_UNITS, offsetOf, SlotPool } from "./slot-pool.ts";

test.each([1, 2, 3])("slots keep their bytes while others come and go, seed %i", (seed) => {
  const prng = createPrng(seed);
  const pool = new SlotPool();
  const held: { slot: number; bytes: Buffer }[] = [];
  for (let step = 0; step < 12_000; step++) {
    const isGrowing = step % 4_000 < 2_000;
    if (held.length === 0 || prng.below(4) < (isGrowing ? 3 : 1)) {
      const bytes = Buffer.alloc(1 + prng.below(2 ** prng.below(19)), String(step));
      const slot = pool.take(bytes.length);
      pool.memoryOf(slot).bytes.set(bytes, offsetOf(slot));
      held.push({ slot, bytes });
      continue;
    }
    const { slot, bytes } = held.splice(prng.below(held.length), 1)[0]!;
    const at = offsetOf(slot);
    expect(bytes.equals(pool.memoryOf(slot).bytes.subarray(at, at + bytes.length))).toBe(true);
    pool.free(slot);
  }
});

test("does not grow while as many slots go as come", () => {
  const pool = new SlotPool();
  const slots: number[] = [];
  for (let i = 0; i < 50_000; i++) {
    slots.push(pool.take(32));
    if (i >= 3_000) pool.free(slots[i - 3_000]!);
  }
  expect(pool.end).toBe(3 * BLOCK_UNITS);
});

test.each([
  [32 * 1024, 4],
  [64 * 1024, 10],
])("of ten slots of %i bytes, gives %i blocks back", (bytes, blocks) => {
  const pool = new SlotPool();
  const slots = Array.from({ length: 10 }, () => pool.take(bytes));
  expect(slots.filter((slot) => pool.free(slot))).toHaveLength(blocks);
});
