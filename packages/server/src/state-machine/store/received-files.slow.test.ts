import { createHash } from "node:crypto";
import { open, readdir } from "node:fs/promises";
import { join } from "node:path";
import { etcdserverpb } from "@kvorum/api";
import { type Backend, loadEngine, MemoryDisk } from "@kvorum/backends";
import { ChunkMemory } from "@kvorum/backends/boltfile";
import { endMark, writePieces } from "@kvorum/backends/filestream";
import { createPrng, MemoryFileSystem } from "@kvorum/base";
import { nodeFileSystem as fs, nodeClock } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { encodeRevisionKey, verifiedView } from "@kvorum/mvcc";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { type DataDir, openDataDir } from "../../data-dir/data-dir.ts";
import { type HeldStore, holdStore } from "../../data-dir/snapshot/hold-store.ts";
import { saveFiles } from "../../data-dir/snapshot/save-files.ts";
import { type ArrivingStore, sendStore } from "../../data-dir/snapshot/send-store.ts";
import { writePosition } from "../../data-dir/stores/position.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import { openingOf } from "../../testing/open-content.ts";
import { type OpenedStore, openStore } from "./open-store.ts";
import { ReceivedStores } from "./received-stores.ts";
import { arriving } from "./testing/records-of.ts";

const INDEX = 50;
const KEYS = 1_500;
const PUT = etcdserverpb.PutRequest.decode(new Uint8Array(0));
const DELETE = etcdserverpb.DeleteRangeRequest.decode(new Uint8Array(0));
const engine = await loadEngine("leveldb");

let path: string;
let dataDir: DataDir;
let received: ReceivedStores;
let leader: Member;
const members: Member[] = [];

type Member = OpenedStore & { readonly log: () => string };

/** Writes a checkpoint when `beforeStop` is called, and at no other time. */
async function memberOn(backend: Backend, engineDirectory: string): Promise<Member> {
  const opening = await openingOf(nodeClock, new MemoryDisk());
  const lines: unknown[] = [];
  const logger = recordingLogger((...line) => lines.push(line));
  const indexCheckpoints = { checkIntervalMs: 3_600_000, stopSinceBytesMin: 1 };
  const opened = await openStore({
    ...opening,
    backend,
    engineDirectory,
    options: { ...opening.options, fs, logger, indexCheckpoints },
    beforeCommit: (put) => writePosition(put, { index: INDEX, term: 3 }),
  });
  members.push({ ...opened, log: () => JSON.stringify(lines) });
  return members.at(-1)!;
}

/** Puts and deletes enough for several tables. */
async function change(seed: number): Promise<void> {
  const random = createPrng(seed);
  for (let i = 0; i < KEYS; i++) {
    const key = Buffer.from(`k${random.below(KEYS)}`);
    const value = createHash("shake128", { outputLength: 4_000 }).update(`${seed} ${i}`).digest();
    if (i % 5 === 0) leader.store.deleteRange({ ...DELETE, key });
    else leader.store.put({ ...PUT, key, value });
    if (i % 300 === 0) await leader.buffered.flush();
  }
  await leader.buffered.flush();
}

function hold(): Promise<HeldStore> {
  const { backend, engineDirectory } = leader;
  return holdStore({
    fs,
    engineDirectory,
    takeView: async () => verifiedView(await backend.view()),
  });
}

/** @param bytesMax it breaks off behind so many */
async function transfer(held: HeldStore, bytesMax?: number): Promise<void> {
  const spool = { fs, path: join(path, "spool") };
  const { chunks } = sendStore(held, { form: "files", spool, clock: nodeClock, sizeBytes: 0 });
  const store: ArrivingStore = { form: "files", source: arriving(chunks, bytesMax) };
  await received.receive(INDEX, store).finally(() => chunks.return());
}

function follower(): Promise<Member> {
  const { backend, directory } = received.take(INDEX)!;
  return memberOn(backend, directory);
}

async function contentOf({ store }: Member) {
  const { keys, currentRevision, compactRevision } = store.stat();
  return { keys, currentRevision, compactRevision, hash: await store.hashKv(0) };
}

const leftovers = async () => {
  return (await readdir(dataDir.memberDirectory)).filter((name) => name.includes("db-"));
};

describe("a leader's files", () => {
  beforeEach(async () => {
    path = scratchDirectory("files");
    dataDir = await openDataDir({ fs, dataDir: join(path, "follower"), engine: engine.name });
    received = new ReceivedStores({ fs, engine, dataDir, warn: expect.fail }, 0);
    const directory = join(path, "db");
    leader = await memberOn(await engine.open({ directory }), directory);
    await change(1);
  });
  afterEach(async () => {
    for (const { store, buffered } of members.splice(0)) {
      await store.close();
      await buffered.close();
    }
    await received.close();
    await dataDir.release();
  });

  test("are its store of one moment, whatever it commits and compacts meanwhile", async () => {
    const expected = await contentOf(leader);
    const held = await hold();
    await change(2);
    await leader.store.compact(leader.store.currentRevision).done;
    await leader.backend.defragment(() => {});
    await transfer(held);
    expect(await contentOf(await follower())).toEqual(expected);
  });

  test("are opened with a way to the log", async () => {
    const open = vi.spyOn(engine, "open");
    onTestFinished(() => open.mockRestore());
    await transfer(await hold());
    expect(open).toHaveBeenCalledExactlyOnceWith(expect.objectContaining({ warn: expect.fail }));
  });

  test("bring the checkpoint along, with what was compacted since", async () => {
    await leader.store.beforeStop();
    const checkpointRevision = leader.store.currentRevision;
    await change(2);
    await leader.store.compact(leader.store.currentRevision - 100).done;
    const expected = await contentOf(leader);
    const held = await hold();
    // Neither belongs to what is sent.
    await change(3);
    await leader.store.compact(leader.store.currentRevision).done;
    await leader.store.beforeStop();
    await transfer(held);
    const member = await follower();
    expect(member.log()).toContain(`"checkpoint-rev":${checkpointRevision}`);
    expect(await contentOf(member)).toEqual(expected);
  });

  test("leave out what was appended to the checkpoint after their moment", async () => {
    await leader.store.beforeStop();
    const { currentRevision } = leader.store;
    const held = await hold();
    leader.store.put({ ...PUT, key: Buffer.from("later"), value: Buffer.alloc(4_000) });
    await leader.store.beforeStop();
    await transfer(held);
    expect((await follower()).log()).toContain(`"checkpoint-rev":${currentRevision}`);
  });

  test("are not sent when a table is damaged", async () => {
    const held = await hold();
    const tables = (await readdir(leader.engineDirectory!)).filter((name) => name.endsWith(".ldb"));
    for (const name of tables) {
      const file = await open(join(leader.engineDirectory!, name), "r+");
      await file.write("damage", (await file.stat()).size >> 1);
      await file.close();
    }
    const damage = { code: "CORRUPT", message: expect.stringContaining(leader.engineDirectory!) };
    await expect(transfer(held)).rejects.toMatchObject(damage);
    expect(await leftovers()).toEqual([]);
  });

  const loseRecord = (main: number) =>
    leader.backend.commit([{ bucket: "key", key: encodeRevisionKey(main, 0), value: undefined }]);

  test("are not sent when they differ from their digest", async () => {
    await loseRecord(2);
    await expect(transfer(await hold())).rejects.toThrow('lost a write to bucket "key"');
    expect(await leftovers()).toEqual([]);
  });

  test("bring their digest along, which shows the follower a loss behind the checkpoint", async () => {
    await leader.store.beforeStop();
    for (const key of ["lost", "kept"]) leader.store.put({ ...PUT, key: Buffer.from(key) });
    await leader.buffered.flush();
    await loseRecord(leader.store.currentRevision - 1);
    await transfer(await hold());
    await expect(follower()).rejects.toThrow('lost a write to bucket "key"');
  });

  test("leave nothing when they break off", async () => {
    await expect(transfer(await hold(), 3_000_000)).rejects.toThrow("the sender went away");
    expect(await leftovers()).toEqual([]);
  });
});

describe("files that arrive", () => {
  const content = Buffer.alloc(700_000, "content");
  const names = ["a", "b", "c"];

  async function* chunks(): AsyncGenerator<Buffer, void, undefined> {
    const read = (into: Buffer, position: number) => content.copy(into, 0, position);
    const sizeBytes = content.length;
    const files = names.map((name) => ({ owner: "engine", name, sizeBytes, read }) as const);
    yield* writePieces(files, new ChunkMemory());
    yield endMark();
  }

  test("survive a power loss once they are saved", async () => {
    const disk = new MemoryFileSystem({ hasJournal: false });
    await saveFiles(arriving(chunks()), { fs: disk, directory: "/db" });
    await disk.syncDirectory("/");
    const after = disk.crash("drop");
    for (const name of names)
      expect(content.equals(await after.readFile(`/db/${name}`))).toBe(true);
  });

  test.each([0.1, 1.5, 2.9])("tell of a disk with room for %d of three", async (room) => {
    const disk = new MemoryFileSystem({ capacityBytes: Math.round(room * content.length) });
    const saving = saveFiles(arriving(chunks()), { fs: disk, directory: "/db" });
    await expect(saving).rejects.toMatchObject({ code: "NO_SPACE" });
  });
});
