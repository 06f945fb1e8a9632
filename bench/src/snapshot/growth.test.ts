import { createHash } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { zstdCompressSync } from "node:zlib";
import type { mvccpb } from "@kvorum/api";
import { expect, it } from "vitest";
import { scratchDirectory } from "../scratch-directory.ts";
import { isRestored, planGrowth } from "./growth.ts";
import { writePrivateCopy } from "./private-copy.ts";
import { withSnapshot } from "./snapshot-file.ts";
import { visitRecords } from "./snapshot-profile.ts";
import { type Change, saveSnapshot, times } from "./test-snapshots.ts";

/** The records that a snapshot of `changes` gains. */
async function grow(changes: readonly Change[], addedBytes: number) {
  using directory = scratchDirectory(tmpdir());
  const [from, to] = [join(directory.path, "from"), join(directory.path, "to")];
  await saveSnapshot(from, changes);
  const growth = await planGrowth(from, addedBytes);
  await writePrivateCopy({ from, to, growth });
  const records: mvccpb.KeyValue[] = [];
  await withSnapshot(to, (bolt) =>
    visitRecords({ bolt, path: to }, (_, record) => records.push(record)),
  );
  return { growth, records, copies: records.slice(changes.length) };
}

const idOf = (i: number, encoding: "hex" | "base64") =>
  createHash("sha512").update(`${i}`).digest(encoding);

it.each([0.5, 3.3])("adds %d copies of the keys that exist, of each prefix", async (factor) => {
  const changes = [
    { key: "/r/gone/x", value: "x" },
    { key: "/r/gone/x" },
    { key: "/r/pods/10", value: "an earlier put of the transaction" },
    ...times(90, (i) => ({ key: `/r/pods/${10 + i}`, value: "p".repeat(968), joins: i === 0 })),
    ...times(90, (i) => ({ key: `/r/\xffode/${10 + i}`, value: "n".repeat(68), lease: 7n })),
  ];
  const addedBytes = factor * 90 * 1100;
  const { growth, copies } = await grow(changes, addedBytes);
  const bytes = copies.reduce((sum, { key, value }) => sum + key.length + value.length, 0);
  expect([copies.length, bytes]).toEqual([growth.copies, growth.copiedBytes]);
  expect(Math.abs(bytes - addedBytes)).toBeLessThan(1000);
  const names = copies.map(({ key }) => Buffer.from(key).toString("latin1"));
  const pods = names.filter((name) => name.startsWith("/r/pods/"));
  const leased = names.filter((name, i) => name.startsWith("/r/\xffode/") && copies[i]!.lease);
  expect(new Set([...pods, ...leased]).size).toBe(copies.length);
  for (const { length } of [pods, leased]) expect(Math.abs(length - factor * 90)).toBeLessThan(6);
  expect(copies.filter((copy) => !isRestored(growth, copy))).toEqual([]);
  expect(isRestored(growth, { ...copies[0]!, value: Buffer.from("wrong") })).toBe(false);
});

it.each([
  ["objects", 100, (i: number) => `{"kind":"Pod","phase":"Running","uid":"${idOf(i, "hex")}"}`],
  ["few keys", 3, (i: number) => times(9, (j) => ({ key: idOf(9 * i + j, "base64") }))],
])("makes copies of %s that compress as their originals do", async (_, count, objectOf) => {
  const changes = times(count, (i) => ({ key: `k${i}`, value: JSON.stringify(objectOf(i)) }));
  const { records, copies } = await grow(changes, 300_000);
  const shareOf = (some: readonly mvccpb.KeyValue[]): number => {
    const values = Buffer.concat(some.map(({ value }) => value));
    return zstdCompressSync(values).length / values.length;
  };
  const ratio = shareOf(copies) / shareOf(records.slice(0, count));
  expect(ratio).toBeGreaterThan(0.9);
  expect(ratio).toBeLessThan(1.15);
});
