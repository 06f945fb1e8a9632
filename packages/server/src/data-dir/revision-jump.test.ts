import { MemoryFileSystem, utf8, utf8Text } from "@kvorum/base";

import { expect, test } from "vitest";
import { dataDirPaths, memberPath } from "./data-dir-paths.ts";
import { jumpAt, jumpPuts, readJumpMark, targetOf, writeJumpMark } from "./revision-jump.ts";

const NOW_MS = Date.UTC(2030, 0);
const HOUR_MS = 3_600_000;
const YEAR_MS = 365 * 24 * HOUR_MS;

interface Store {
  readonly revision: number;
  readonly meta: Readonly<Record<string, Uint8Array>>;
}

const storeAt = (revision: number): Store => ({ revision, meta: {} });
const written = (store: Store, count: number) => ({ ...store, revision: store.revision + count });

function jumped(store: Store, ...timesMs: number[]): Store {
  const jump = jumpAt(timesMs, (_, key) => store.meta[utf8Text(key)])!;
  const revision = targetOf(jump, store.revision);
  const puts = jumpPuts(jump, revision).map(({ key, value }) => [utf8Text(key), value]);
  return { revision, meta: { ...store.meta, ...Object.fromEntries(puts) } };
}

test.each([
  ["behind the clock", storeAt(5)],
  ["ahead after a wrong clock", jumped(storeAt(5), NOW_MS + 10 * YEAR_MS)],
  ["ahead after an explicit bump", storeAt(8e15)],
])("each jump of a store %s passes the earlier ones, from whichever snapshot", (_, first) => {
  const snapshots = [first, jumped(first, NOW_MS)];
  let nowMs = NOW_MS;
  for (const seconds of [1, 60, 5e4, 5e4, 1e5, 1e7]) {
    nowMs += 1_000 * seconds;
    const last = written(snapshots.at(-1)!, 99_000 * seconds);
    const next = [...snapshots, last].map((store) => jumped(store, nowMs));
    expect(new Set(next.map(({ revision }) => revision)).size).toBe(1);
    expect(next[0]!.revision).toBeGreaterThan(last.revision);
    snapshots.push(next.at(-1)!);
  }
});

test.each([
  ["at 1970", 0],
  ["before 1970", -5_000_000],
  ["just after its own start", Date.UTC(2026, 0) + 1_000],
  ["in the next century", Date.UTC(2100, 0)],
])("a clock %s gives no jump, and yields to a credible one", (_, wallMs) => {
  expect(jumpAt([wallMs, 0], () => undefined)).toBeUndefined();
  expect(jumped(storeAt(5), wallMs, NOW_MS)).toEqual(jumped(storeAt(5), NOW_MS));
});

test("the later of two credible clocks counts", () => {
  const later = jumped(storeAt(5), NOW_MS);
  expect(jumped(storeAt(5), NOW_MS - HOUR_MS, NOW_MS)).toEqual(later);
  expect(jumped(storeAt(5), NOW_MS, NOW_MS - HOUR_MS)).toEqual(later);
});

test("revisions stay below 10^14, also in many restores after a clock of 2054", () => {
  let store = jumped(storeAt(5), Date.UTC(2054, 0));
  for (let hours = 0; hours < 100; hours++) store = jumped(store, NOW_MS + hours * HOUR_MS);
  expect(store.revision).toBeLessThan(1e14);
});

test("an entry of 0.6.0 keeps its effect", () => {
  const jump = { revision: 0, bump: 2e9, restoredRevision: 0, clockRevision: 0 };
  expect(targetOf(jump, 5)).toBe(2e9 + 5);
  expect(jumpPuts(jump, 2e9 + 5).map(({ key }) => utf8Text(key))).toEqual(["revisionJump"]);
});

test("a mark has the time of its restore, unless 0.6.0 wrote it", async () => {
  const location = { fs: new MemoryFileSystem(), dataDir: dataDirPaths("/data") };
  await location.fs.makeDirectory(location.dataDir.memberDirectory);
  const mark = { restoredRevision: 7, restoredAtMs: NOW_MS };
  await writeJumpMark(location, mark);
  expect(await readJumpMark(location)).toEqual(mark);
  await location.fs.writeFile(memberPath(location.dataDir, "jumping"), utf8("7\n"));
  expect(await readJumpMark(location)).toEqual({ ...mark, restoredAtMs: 0 });
});
