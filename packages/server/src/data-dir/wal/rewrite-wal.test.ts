import { join } from "node:path";
import type { MemoryFileSystem } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { BATCH_BUFFER_KEPT_BYTES } from "../limits.ts";
import { readValidSnapshots, readWal } from "./read-wal.ts";
import { rewriteWal } from "./rewrite-wal.ts";
import {
  CONF_STATE,
  createWal,
  WAL_DIRECTORY as directory,
  hardState,
  METADATA,
  makeEntries,
  newFileSystem,
  openWal,
  START,
  SYNC,
  texts,
} from "./test-support.ts";

const snapshot = { index: 50, term: 1, confState: CONF_STATE };

/** Entries 1 to 100 in several segments, committed up to 40. */
async function withLog(): Promise<MemoryFileSystem> {
  const fs = await newFileSystem();
  const wal = await createWal(fs, 2048);
  for (let at = 1; at < 100; at += 10) await wal.append(hardState(40), makeEntries(at, 10), SYNC);
  await wal.close();
  return fs;
}

function rewrite(fs: MemoryFileSystem, at = snapshot) {
  return rewriteWal({ fs, directory, start: START, snapshot: at, segmentBytes: 2048 });
}

test("leaves one segment that begins at the snapshot, commits it, and takes appends", async () => {
  const fs = await withLog();
  const sequence = (await fs.list(directory)).length;
  await rewrite(fs);
  expect(await fs.list(directory)).toEqual([`000000000000000${sequence}-0000000000000032.wal`]);
  expect(await readValidSnapshots(fs, directory)).toEqual([snapshot]);
  const { wal, ...content } = await openWal(fs, { snapshot });
  expect(content).toMatchObject({ metadata: METADATA, hardState: hardState(50) });
  await wal.append(undefined, makeEntries(101, 5), SYNC);
  await wal.close();
  const { entries } = await readWal({ fs, directory, snapshot });
  expect(texts(entries)).toEqual(texts(makeEntries(51, 55)));
});

test("keeps entries that take several writes, short and borrowed ones", async () => {
  const fs = await withLog();
  const bytes = BATCH_BUFFER_KEPT_BYTES / 8;
  const long = [...makeEntries(101, 10, { bytes }), ...makeEntries(111, 300, { bytes: 20_000 })];
  const { wal } = await openWal(fs);
  await wal.append(hardState(400), long, SYNC);
  await wal.close();
  await rewrite(fs, { ...snapshot, index: 100 });
  const { entries } = await readWal({ fs, directory, snapshot: { index: 100, term: 1 } });
  expect(entries.map(({ index }) => index)).toEqual(long.map(({ index }) => index));
  expect(entries.every(({ data }, i) => Buffer.compare(data, long[i]!.data) === 0)).toBe(true);
});

test("keeps the empty WAL of a member that has only joined", async () => {
  const fs = await newFileSystem();
  await (await createWal(fs)).close();
  await rewrite(fs, { ...snapshot, ...START });
  const content = await readWal({ fs, directory, snapshot: START });
  expect(content).toMatchObject({ metadata: METADATA, hardState: { term: 0 }, entries: [] });
});

test("a corrupt segment that no start reads is gone, since etcd reads them all", async () => {
  const fs = await withLog();
  const { wal } = await openWal(fs);
  await wal.append(hardState(50), [], SYNC);
  await wal.saveSnapshot(snapshot);
  await wal.close();
  const oldest = join(directory, (await fs.list(directory))[0]!);
  await fs.writeFile(oldest, (await fs.readFile(oldest)).fill(1, 200, 300));
  await rewriteWal({ fs, directory, start: snapshot, snapshot, segmentBytes: 2048 });
  expect(await readValidSnapshots(fs, directory)).toEqual([snapshot]);
});

test.each([
  ["loses the write", () => []],
  ["changes a byte", (bytes: Buffer) => [bytes.fill(1, 300, 301)]],
])("the old segments stay if the disk %s", async (_, alter) => {
  const fs = await withLog();
  const before = await fs.list(directory);
  const open = fs.open.bind(fs);
  vi.spyOn(fs, "open").mockImplementation(async (path, mode) => {
    const file = await open(path, mode);
    const write = file.writeParts.bind(file);
    file.writeParts = (parts, position) => write(alter(Buffer.concat(parts)), position);
    return file;
  });
  await expect(rewrite(fs)).rejects.toThrow("does not read back");
  expect(await fs.list(directory)).toEqual(before);
});
