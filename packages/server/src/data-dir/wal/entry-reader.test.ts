import type { Entry } from "@kvorum/raft";
import { expect, test } from "vitest";
import { EntryReader } from "./entry-reader.ts";
import {
  createWal,
  hardState,
  makeEntries,
  newFileSystem,
  SYNC,
  texts,
  WAL_DIRECTORY,
} from "./test-support.ts";

const SEGMENT_BYTES = 8 * 1024;
const PIECE_BYTES = 1_500;

test("reads back what was not replaced, over segments that are still written", async () => {
  const fs = await newFileSystem();
  const wal = await createWal(fs, SEGMENT_BYTES);
  let log: Entry[] = [];
  const write = async (entries: Entry[]) => {
    log = [...log.slice(0, entries[0]!.index - 1), ...entries];
    await wal.append(hardState(1), entries, SYNC);
  };
  for (let at = 1; at < 200; at += 10) await write(makeEntries(at, 10, { bytes: 100 }));
  // A new leader replaced the last entries, some of which stand in the segment before.
  await write(makeEntries(120, 100, { term: 2, bytes: 100 }));
  expect((await fs.list(WAL_DIRECTORY)).length).toBeGreaterThan(3);

  const reader = new EntryReader({ fs, directory: WAL_DIRECTORY });
  const read = async (first: number) => {
    const termAt = (index: number) => log[index - 1]?.term;
    return reader.read({ first, last: log.length, termAt, bytesMax: PIECE_BYTES });
  };
  const found: Entry[] = [];
  while (found.length < log.length) {
    const piece = await read(found.length + 1);
    expect(piece.reduce((sum, { data }) => sum + data.length, 0)).toBeLessThanOrEqual(PIECE_BYTES);
    found.push(...piece);
    // The log goes on, in the segment that is read last.
    if (log.length < 260) await write(makeEntries(log.length + 1, 10, { term: 2 }));
  }
  expect(texts(found)).toEqual(texts(log));
  expect(texts(await read(150)).slice(0, 3)).toEqual(texts(log.slice(149, 152)));
  await wal.close();
});

test("an entry above the limit comes alone; one that is gone is an error", async () => {
  const fs = await newFileSystem();
  const wal = await createWal(fs, SEGMENT_BYTES);
  const entries = makeEntries(1, 3, { bytes: 2 * PIECE_BYTES });
  await wal.append(hardState(3), entries, SYNC);
  const reader = new EntryReader({ fs, directory: WAL_DIRECTORY });
  const wanted = { last: 3, termAt: () => 1, bytesMax: PIECE_BYTES };
  expect(texts(await reader.read({ ...wanted, first: 2 }))).toEqual(texts([entries[1]!]));
  const gone = reader.read({ ...wanted, first: 2, termAt: () => undefined });
  await expect(gone).rejects.toMatchObject({ code: "NOT_FOUND" });
  await wal.close();
});

test.each([
  ["an entry's data", (bytes: Buffer) => bytes.indexOf("1.2"), "checksum"],
  ["a record's first tag", () => 8, "can't be decoded"],
])("corruption of %s is an error that names the offset", async (_, offsetIn, what) => {
  const fs = await newFileSystem();
  const wal = await createWal(fs);
  await wal.append(hardState(3), makeEntries(1, 3), SYNC);
  await wal.close();
  const [name] = await fs.list(WAL_DIRECTORY);
  const path = `${WAL_DIRECTORY}/${name}`;
  const bytes = await fs.readFile(path);
  bytes[offsetIn(bytes)]! ^= 7;
  await fs.writeFile(path, bytes);
  const reader = new EntryReader({ fs, directory: WAL_DIRECTORY });
  const read = reader.read({ first: 3, last: 3, termAt: () => 1, bytesMax: PIECE_BYTES });
  await expect(read).rejects.toThrow(new RegExp(`\\.wal at offset \\d+: .*${what}`));
});
