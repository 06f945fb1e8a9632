import { expect, test } from "vitest";
import { bytesToLatin1 } from "../bytes.ts";
import { type PrefixUsage, UsageTally } from "./usage-tally.ts";

function tally(keys: Record<string, number>, options = {}) {
  const made = new UsageTally({ prefix: "", depth: 1, rowsMax: 10, ...options });
  for (const key of Object.keys(keys).sort()) {
    made.add(key, { liveBytes: keys[key]!, historyBytes: 1, revisions: key.length });
  }
  return made.end();
}

const named = (rows: PrefixUsage[]) =>
  rows.map((row) => `${bytesToLatin1(row.prefix)} ${row.keys}`);

test("groups by segments after the prefix, largest first", () => {
  const keys = { "/r/a/1": 5, "/r/a/2": 5, "/r/a": 1, "/r/b/": 20, "/r/b/c/d": 0, "/r//x": 3 };
  const groups = ["/r/b/ 1", "/r/a/ 2", "/r// 1", "/r/a 1"];
  expect(named(tally(keys).prefixes)).toEqual(["/r/ 5"]);
  expect(named(tally(keys, { depth: 2 }).prefixes)).toEqual(groups);
  for (const prefix of ["/r", "/r/"])
    expect(named(tally(keys, { prefix }).prefixes)).toEqual(groups);
  expect(tally(keys, { depth: 2 ** 53 }).prefixes).toHaveLength(6);
});

test("keeps the largest of many groups, and sums the rest exactly", () => {
  const sizes = Array.from({ length: 1_000 }, (_, i) => [`k${i}`, (i * 7) % 1_000]);
  const { prefixes, largestKeys, others, total } = tally(Object.fromEntries(sizes), { rowsMax: 3 });
  expect(prefixes.map(({ liveBytes }) => liveBytes)).toEqual([999, 998, 997]);
  expect(largestKeys).toEqual(prefixes);
  expect([total.keys, others.keys, total.liveBytes - others.liveBytes]).toEqual([999, 996, 2_994]);
});

test("truncates long names, and lists only keys that were rewritten", () => {
  const [row, ...rest] = tally({ a: 1, ["\xff".repeat(5_000)]: 1 }).mostRewrittenKeys;
  expect([row!.prefix, row!.truncated, rest]).toEqual([new Uint8Array(1_024).fill(255), true, []]);
});
