import { cpSync, existsSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { noise, revisionKey } from "@kvorum/conformance";
import { expect, test, vi } from "vitest";
import type { Op, View } from "../../../port/port.ts";
import { openConnection } from "../connection.ts";
import { engine } from "../engine.ts";
import { SQLITE_VIEW_WAL_BYTES_MAX, SQLITE_WAL_BYTES } from "../limits.ts";
import { keepWal } from "./checkpoints.ts";

const parent = scratchDirectory("sqlite");
const DESCRIPTORS = "/proc/self/fdinfo";

test("a store at rest gives the space of its journal back", async () => {
  const directory = join(parent, "store");
  const store = await engine.open({ directory });
  const ops: Op[] = [];
  for (let i = 0; i < 2_000; i++) {
    ops.push({ bucket: "key", key: revisionKey(i, 0), value: noise(300, i) });
  }
  await store.commit(ops);
  const journal = join(directory, "data.sqlite-wal");
  await vi.waitFor(() => expect(statSync(journal).size).toBe(0));
  await store.commit([{ bucket: "meta", key: Buffer.of(1), value: Buffer.of(2) }]);
  expect(noise(300, 1_999).equals(store.get("key", revisionKey(1_999, 0))!)).toBe(true);
  await store.close();
});

test("a journal that grew while a view was open gives its space back under load", async () => {
  const directory = join(parent, "grown");
  const journal = join(directory, "data.sqlite-wal");
  const store = await engine.open({ directory });
  let commits = 0;
  // SQLite writes only pages that change.
  const commit = (length: number) =>
    store.commit([{ bucket: "key", key: Buffer.of(1), value: Buffer.alloc(length, ++commits) }]);
  let view: View | undefined;
  do {
    // A view that began when all of the journal was in the file already does not hold it.
    await view?.close();
    await commit(10);
    view = await store.view();
    for (let i = 0; i < 3; i++) await commit(SQLITE_WAL_BYTES / 2);
  } while (statSync(journal).size <= SQLITE_WAL_BYTES);
  const { sizeBytes, sizeInUseBytes } = store.stat();
  expect(sizeBytes).toBeLessThan(sizeInUseBytes + statSync(journal).size);
  await view.close();
  // The first of them moves the journal into the file, the second begins it anew.
  for (let i = 0; i < 2; i++) await commit(10);
  expect(statSync(journal).size).toBeLessThanOrEqual(SQLITE_WAL_BYTES);
  await store.close();
});

test("views that follow one another without a gap don't let the journal grow", async () => {
  const directory = join(parent, "chained");
  const store = await engine.open({ directory });
  const value = (fill: number) => Buffer.alloc(SQLITE_VIEW_WAL_BYTES_MAX / 8, fill);
  const sizes: number[] = [];
  for (let round = 1; round <= 20; round++) {
    const view = await store.view();
    await store.commit([{ bucket: "key", key: Buffer.of(1), value: value(round) }]);
    sizes.push(statSync(join(directory, "data.sqlite-wal")).size);
    const seen: number[] = [];
    for await (const { values } of view.scan("key")) seen.push(values[0]![0]!);
    expect(seen).toEqual(round === 1 ? [] : [round - 1]);
    await view.close();
  }
  await store.close();
  expect(Math.max(...sizes)).toBeLessThan(1.5 * SQLITE_VIEW_WAL_BYTES_MAX);
});

test("the first view after a crash does not wait for a long journal to be emptied", async () => {
  const [running, crashed] = [join(parent, "running"), join(parent, "crashed")];
  const store = await engine.open({ directory: running });
  await store.view();
  const value = Buffer.alloc(SQLITE_VIEW_WAL_BYTES_MAX, 1);
  await store.commit([{ bucket: "key", key: Buffer.of(1), value }]);
  cpSync(running, crashed, { recursive: true });
  await store.close();
  const again = await engine.open({ directory: crashed });
  await again.view();
  expect(statSync(join(crashed, "data.sqlite-wal")).size).toBeGreaterThan(value.length);
  await again.close();
});

test("the journal stays where it is the only whole copy", async () => {
  const file = join(parent, "kept.sqlite");
  const connection = openConnection(file);
  connection.exec("CREATE TABLE t (x)");
  keepWal(file);
  connection.close();
  expect(statSync(`${file}-wal`).size).toBeGreaterThan(0);
});

// Without them, another program that merely reads the file may clear up the journal when it leaves.
test("the process keeps its locks while views come and go", async ({ skip }) => {
  const directory = join(parent, "locks");
  const file = join(directory, "data.sqlite");
  const store = await engine.open({ directory });
  await store.commit([{ bucket: "key", key: Buffer.of(1), value: Buffer.of(2) }]);
  const before = locksOf(file);
  for (let i = 0; i < 2; i++) {
    const view = await store.view();
    for await (const batch of view.scan("key")) expect(batch.keys).toHaveLength(1);
    await view.close();
  }
  const after = locksOf(file);
  await store.close();
  // All connections are closed, also those of threads.
  expect(existsSync(`${file}-wal`)).toBe(false);
  if (before.length === 0) skip("the system doesn't tell which locks there are");
  expect(after).toEqual(before);
});

/**
 * What Linux tells of the locks of this process on a file and its index of the journal, but for those
 * of a checkpoint, which come and go. /proc/locks would skip or repeat lines while other processes
 * take locks.
 */
function locksOf(file: string): string[] {
  if (!existsSync(DESCRIPTORS)) return [];
  const inodes = ["", "-shm"].map((end) => statSync(file + end).ino);
  return readdirSync(DESCRIPTORS)
    .flatMap(linesOf)
    .filter((line) =>
      inodes.some((inode) => line.includes(` READ ${process.pid} `) && line.includes(`:${inode} `)),
    )
    .map((line) => line.replace(/^lock:\s+\d+: /, ""))
    .sort();
}

function linesOf(descriptor: string): string[] {
  try {
    return readFileSync(join(DESCRIPTORS, descriptor), "latin1").split("\n");
  } catch {
    // It was closed since the listing.
    return [];
  }
}
