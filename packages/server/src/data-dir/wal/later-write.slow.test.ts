import { join } from "node:path";
import type { FileSystem, MemoryFileSystem } from "@kvorum/base";
import { describe, expect, test, vi } from "vitest";
import { readWal } from "./read-wal.ts";
import { RecordEncoder } from "./record-encoder.ts";
import { encodeMetadata, encodeWalSnapshot, RecordType } from "./records.ts";
import {
  createWal,
  hardState,
  METADATA,
  makeEntries,
  newFileSystem,
  openWal,
  START,
  SYNC,
  WAL_DIRECTORY,
} from "./test-support.ts";
import { Wal } from "./wal.ts";

const PATH = join(WAL_DIRECTORY, "0000000000000000-0000000000000000.wal");
const SECTOR = 512;

async function withLog(bytes: Uint8Array): Promise<MemoryFileSystem> {
  const fs = await newFileSystem();
  await fs.makeDirectory(WAL_DIRECTORY);
  await fs.writeFile(PATH, bytes);
  return fs;
}

const usedBytes = async (fs: FileSystem) =>
  (await fs.readFile(PATH)).findLastIndex((byte) => byte !== 0) + 1;

/** Twelve writes of one entry each, and the used bytes before the last one. */
async function written({ bytes = 700, isDurable = true } = {}) {
  const fs = await newFileSystem();
  const place = { fs, directory: WAL_DIRECTORY, segmentBytes: 64 * 1024 };
  const wal = await Wal.create({ ...place, metadata: METADATA, isDurable });
  let lastStart = 0;
  for (let index = 1; index <= 12; index++) {
    lastStart = await usedBytes(fs);
    await wal.append(hardState(index - 1), makeEntries(index, 1, { bytes }), SYNC);
  }
  await wal.close();
  return { log: await fs.readFile(PATH), lastStart };
}

/** The same as etcd and Kvorum 0.3.0 write it. */
function unstamped({ entriesPerWrite }: { readonly entriesPerWrite: number }): Buffer {
  const encoder = new RecordEncoder(0, Buffer.alloc(64 * 1024));
  encoder.crcRecord();
  encoder.record(RecordType.Metadata, encodeMetadata(METADATA));
  encoder.record(RecordType.Snapshot, encodeWalSnapshot(START));
  for (let index = 1; index <= 12; index += entriesPerWrite) {
    for (const entry of makeEntries(index, entriesPerWrite, { bytes: 700 })) encoder.entry(entry);
    encoder.state(hardState(index + entriesPerWrite - 1));
  }
  return encoder.buffer;
}

async function expectRefused(log: Buffer, name: string): Promise<void> {
  const fs = await withLog(log);
  await expect(openWal(fs), name).rejects.toMatchObject({ code: "CORRUPT", path: PATH });
  expect((await fs.readFile(PATH)).equals(log), name).toBe(true);
}

async function entriesIn(log: Buffer): Promise<number> {
  const { wal, entries } = await openWal(await withLog(log));
  await wal.close();
  return entries.length;
}

describe("a hole that a later write follows is corruption", () => {
  test.each([1, 3])("%i sectors, wherever they begin", async (sectors) => {
    // The sizes move the frames, so that some holes begin at a length field.
    for (let bytes = 1700; bytes < 1764; bytes += 8) {
      const { log, lastStart } = await written({ bytes });
      for (let at = SECTOR; at < lastStart; at += SECTOR) {
        await expectRefused(Buffer.from(log).fill(0, at, at + sectors * SECTOR), `${bytes} ${at}`);
      }
    }
  });

  test("a length field that points beyond the file", async () => {
    const { log } = await written();
    await expectRefused(log.fill(0x7f, 80, 84), "length");
  });

  test("in a WAL without stamps", async () => {
    for (let at = SECTOR; at < 12 * SECTOR; at += SECTOR) {
      await expectRefused(unstamped({ entriesPerWrite: 1 }).fill(0, at, at + SECTOR), `${at}`);
    }
  });
});

describe("a power loss explains a hole", () => {
  test("in a write that commits its own entries, as a follower's may", async () => {
    expect(await entriesIn(unstamped({ entriesPerWrite: 12 }).fill(0, 1024, 1536))).toBe(1);
  });

  test("in a write of several appends", async () => {
    const fs = await newFileSystem();
    const wal = await createWal(fs);
    const appends = [1, 2, 3, 4, 5].map((index) =>
      wal.append(hardState(index), makeEntries(index, 1, { bytes: 700 }), SYNC),
    );
    await Promise.all(appends);
    await wal.close();
    expect(await entriesIn((await fs.readFile(PATH)).fill(0, 1024, 1536))).toBe(1);
  });

  test("in a WAL that was never synced", async () => {
    const { log } = await written({ isDurable: false });
    expect(await entriesIn(log.fill(0, 1024, 1536))).toBe(1);
  });

  test("in a value that holds a WAL, however it is aligned", async () => {
    const copies = [(await written()).log, unstamped({ entriesPerWrite: 1 })];
    for (let shift = 0; shift < 8; shift++) {
      const fs = await newFileSystem();
      const wal = await createWal(fs);
      await wal.append(hardState(0), makeEntries(1, 1), SYNC);
      const parts = [Buffer.alloc(1024 + shift, 1), ...copies.map((log) => log.subarray(0, 9000))];
      const entry = { ...makeEntries(2, 1)[0]!, data: Buffer.concat(parts) };
      await wal.append(hardState(1), [entry], SYNC);
      await wal.close();
      expect(await entriesIn((await fs.readFile(PATH)).fill(0, 512, 1024))).toBe(1);
    }
  });
});

test("a reader does not mistake the writes of a running member for a hole", async () => {
  const fs = await newFileSystem();
  const wal = await createWal(fs);
  const file = await fs.open(PATH, "read");
  const read = file.read.bind(file);
  vi.spyOn(fs, "open").mockResolvedValueOnce(file);
  vi.spyOn(file, "read").mockImplementationOnce(async (into, position) => {
    const count = await read(into, position);
    for (const index of [1, 2]) await wal.append(hardState(index), makeEntries(index, 1), SYNC);
    return count;
  });
  const { entries } = await readWal({ fs, directory: WAL_DIRECTORY, snapshot: START });
  await wal.close();
  expect(entries).toHaveLength(2);
});
