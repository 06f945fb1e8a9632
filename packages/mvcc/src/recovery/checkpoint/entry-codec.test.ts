import { createPrng, type Prng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { expect, test, vi } from "vitest";
import { RevisionSet } from "../../compaction/revision-set.ts";
import { KeyLeaf } from "../../key-index/packed/key-leaf.ts";
import { TreeIndex } from "../../key-index/tree-index.ts";
import { entriesOf } from "../../testing/filled-index.ts";
import { EntryReader, EntryWriter } from "./entry-codec.ts";
import { PayloadWriter } from "./payload.ts";

const KEYS: Record<string, (prng: Prng) => string> = {
  "that are prefixes of each other": (prng) =>
    Array.from({ length: 1 + prng.below(9) }, () => "\0a\xff"[prng.below(3)]).join(""),
  "in folders": (prng) => `/registry/${prng.below(3)}/space-${prng.below(4)}/${prng.below(400)}`,
  "of many kilobytes": (prng) => `${prng.below(200)}`.padEnd(4 ** prng.below(8), "x"),
};
const LEASES = [0n, 0n, 0n, 7n, -(2n ** 63n)];

/** One payload for each slice. */
function copyOf(index: TreeIndex, { at, sliceKeys }: Record<"at" | "sliceKeys", number>) {
  const reader = new EntryReader();
  for (let from: string | undefined = ""; from !== undefined;) {
    const payload = new PayloadWriter();
    const writer = new EntryWriter(payload, at);
    from = index.visitPacked(from, sliceKeys, (leaf, i, entries) => writer.write(leaf, i, entries));
    reader.read(payload.take());
  }
  return reader.end();
}

function compact(index: TreeIndex, at: number): void {
  for (const _ of index.compact({ at, unitsMax: 100, dead: new RevisionSet() }));
}

test.each(Object.entries(KEYS))("an index comes back as it was, with keys %s", (_, keyOf) => {
  const seed = testSeed();
  const prng = createPrng(seed);
  const index = new TreeIndex();
  let main = 1;
  for (let step = 0; step < 5_000; step++) {
    const [key, sub] = [keyOf(prng), prng.below(2)];
    if (index.isLive(key) && prng.below(3) === 0) index.tombstone(key, ++main, sub);
    else index.put(key, ++main, sub, LEASES[prng.below(LEASES.length)]!);
    if (step === 3_000) compact(index, main);
  }
  const at = main;
  const [wanted, liveKeys] = [entriesOf(index), index.liveKeys];
  // Keys that come later are left out, also between two that share characters.
  for (let step = 0; step < 1_000; step++) {
    index.put(`${keyOf(prng)}+${step}`, ++main, prng.below(2), 0n);
  }
  const copy = copyOf(index, { at, sliceKeys: 1 + prng.below(700) });
  expect(entriesOf(copy)).toEqual(wanted);
  expect(copy.liveKeys).toBe(liveKeys);
  compact(copy, at + 1);
  expect(entriesOf(copy)).toHaveLength(liveKeys);
});

test("keys are written and read without a string for each", () => {
  const index = new TreeIndex();
  for (let i = 0; i < 10_000; i++)
    index.put(`/pods/${1e6 - (i % 7_000)}`, 2 + i, i % 2, LEASES[i % 5]!);
  const spies = [vi.spyOn(KeyLeaf.prototype, "keyAt"), vi.spyOn(Buffer.prototype, "latin1Slice")];
  const copy = copyOf(index, { at: 20_000, sliceKeys: 4_000 });
  const strings = spies.map((spy) => spy.mock.calls.length);
  for (const spy of spies) spy.mockRestore();
  expect(Math.max(...strings)).toBeLessThan(1_000);
  expect(entriesOf(copy)).toEqual(entriesOf(index));
});

test("the bytes are those that earlier versions write and read", () => {
  const stored =
    "00022f610002020162010301020300f9ffffffffffffffff01010162020403070401c401010100c9010102c901" +
    "010901016301ca010205ca010001020001016401cc010204cc0100b4feffffff1f0000";
  const index = new TreeIndex();
  index.put("/a", 2, 0, 0n);
  index.put("/ab", 3, 0, -7n);
  for (const main of [4, 200]) index.put("/b", main, 1, 0n);
  index.tombstone("/b", 201, 0);
  index.put("/b", 201, 1, 9n);
  index.put("/c", 202, 0, 9n);
  index.tombstone("/c", 203, 2);
  index.put("/d", 204, 0, 9n);
  index.put("/d", 2 ** 40, 0, 0n);
  const payload = new PayloadWriter();
  const writer = new EntryWriter(payload, 2 ** 40);
  index.visitPacked("", 9, (leaf, i, entries) => writer.write(leaf, i, entries));
  expect(payload.take().toString("hex")).toBe(stored);
  const reader = new EntryReader();
  reader.read(Buffer.from(stored, "hex"));
  expect(entriesOf(reader.end())).toEqual(entriesOf(index));
});
