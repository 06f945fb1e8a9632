import { mkdir, readdir } from "node:fs/promises";
import { basename, join } from "node:path";
import { mvccpb } from "@kvorum/api";
import {
  type Backend,
  createMemoryEngine,
  loadEngine,
  MemoryDisk,
  type Op,
  type View,
} from "@kvorum/backends";
import { type ByteSource, recordStream } from "@kvorum/backends/recordstream";
import { bigintToBytes, utf8 } from "@kvorum/base";
import { nodeFileSystem } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { ArrivingIndex } from "@kvorum/mvcc";
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from "vitest";
import { type DataDir, openDataDir } from "../../data-dir/data-dir.ts";
import { saveDatabase } from "../../data-dir/snapshot/save-snapshot.ts";
import { writePosition } from "../../data-dir/stores/position.ts";
import { hasReceived } from "../../data-dir/stores/received-marks.ts";
import { findLeftovers } from "../../data-dir/stores/unnamed-stores.ts";
import {
  buildFromReceived,
  type InstallContext,
  saveReceivedDatabase,
  useReceived,
} from "./install-snapshot.ts";
import { ReceivedStores } from "./received-stores.ts";
import { arriving, keyValueOf, recordsOf } from "./testing/records-of.ts";

const INDEX = 50;
const KEY = Buffer.concat([bigintToBytes(2n), utf8("_"), bigintToBytes(0n)]);

let path: string;
let dataDir: DataDir;
let context: InstallContext;
let leader: Backend;
const open: ReceivedStores[] = [];

beforeEach(async () => {
  path = scratchDirectory("received");
  const engine = await loadEngine("lmdb");
  dataDir = await openDataDir({ fs: nodeFileSystem, dataDir: path, engine: engine.name });
  context = { fs: nodeFileSystem, engine, dataDir, warn: expect.fail };
  leader = await createMemoryEngine().open({ directory: "leader" });
});
afterEach(async () => {
  for (const stores of open.splice(0)) await stores.close();
  await dataDir.release();
});

function receiver(): ReceivedStores {
  const stores = new ReceivedStores(context, 0);
  open.push(stores);
  return stores;
}

async function leaderAt(index: number, text: string): Promise<View> {
  const ops: Op[] = [{ bucket: "key", key: KEY, value: keyValueOf(text) }];
  writePosition((bucket, key, value) => ops.push({ bucket, key, value }), { index, term: 3 });
  await leader.commit(ops);
  return leader.view();
}

const textIn = (backend: Backend) =>
  Buffer.from(mvccpb.KeyValue.decode(backend.get("key", KEY)!).value).toString();

/** What lies in the member's directory beside the engine in use, and the marks. */
async function leftovers(): Promise<string[]> {
  const stores = await readdir(dataDir.memberDirectory);
  const marks = await readdir(dataDir.snapDirectory);
  return [...stores, ...marks].filter((name) => name.startsWith("db-"));
}

test("an engine can say something in the log about a store that came from a leader", async () => {
  const lines: string[] = [];
  const { engine } = context;
  const open: typeof engine.open = (options) => {
    options.warn?.("opened");
    return engine.open(options);
  };
  context = { ...context, engine: { ...engine, open }, warn: (line) => lines.push(line) };
  const stores = receiver();
  await stores.receive(INDEX, recordsOf(await leaderAt(INDEX, "new")));
  await stores.close();
  await (await buildFromReceived(context, INDEX)).backend.close();
  expect(lines).toEqual(["opened", "opened"]);
});

describe("a leader's records", () => {
  test("become a store at once, which this process takes and a later start finds", async () => {
    const stores = receiver();
    await stores.receive(INDEX, recordsOf(await leaderAt(INDEX, "new")));
    const taken = stores.take(INDEX);
    expect(textIn(taken!.backend)).toBe("new");
    expect(stores.take(INDEX)).toBeUndefined();
    await taken!.backend.close();
    const found = await buildFromReceived(context, INDEX);
    expect(found.directory).toBe(taken!.directory);
    expect(textIn(found.backend)).toBe("new");
    await found.backend.close();
  });

  test("count as lost if they have gone back to an earlier index", async () => {
    const stores = receiver();
    await stores.receive(INDEX, recordsOf(await leaderAt(INDEX, "new")));
    const { backend } = stores.take(INDEX)!;
    const ops: Op[] = [];
    writePosition((bucket, key, value) => ops.push({ bucket, key, value }), { index: 9, term: 3 });
    await backend.commit(ops);
    await backend.close();
    await expect(buildFromReceived(context, INDEX)).rejects.toMatchObject({ isStoreLost: true });
  });

  test("that break off, or stand for another index, leave nothing", async () => {
    const stores = receiver();
    const broken = stores.receive(INDEX, recordsOf(await leaderAt(INDEX, "new"), 100));
    await expect(broken).rejects.toThrow("the sender went away");
    const wrong = stores.receive(INDEX, recordsOf(await leaderAt(INDEX + 1, "new")));
    await expect(wrong).rejects.toThrow(`not for its snapshot's index ${INDEX}`);
    expect(await leftovers()).toEqual([]);
  });

  test("are no leftovers once they are whole, and halves are", async () => {
    const stores = new ReceivedStores(context, 0);
    await stores.receive(INDEX, recordsOf(await leaderAt(INDEX, "new")));
    await stores.close();
    const whole = await leftovers();
    const half = join(dataDir.memberDirectory, `${whole[0]}f`);
    await mkdir(half);
    expect(await findLeftovers(context, [dataDir.engineDirectory])).toEqual([half]);
    expect(whole).toHaveLength(2);
  });

  test("that don't fit on the disk leave nothing", async () => {
    const disk = new MemoryDisk();
    disk.capacityBytes = 10;
    const stores = new ReceivedStores({ ...context, engine: createMemoryEngine({ disk }) }, 0);
    const arriving = stores.receive(INDEX, recordsOf(await leaderAt(INDEX, "new")));
    await expect(arriving).rejects.toMatchObject({ code: "NO_SPACE" });
    expect(stores.take(INDEX)).toBeUndefined();
    expect(await leftovers()).toEqual([]);
  });

  test("may come twice at once, and when they are not needed any more", async () => {
    const stores = receiver();
    const older = recordsOf(await leaderAt(INDEX - 1, "older"));
    const view = await leaderAt(INDEX, "new");
    await stores.receive(INDEX - 1, older);
    await Promise.all([1, 2].map(() => stores.receive(INDEX, recordsOf(view))));
    expect(await leftovers(), "two directories with their marks").toHaveLength(4);
    stores.claim(INDEX);
    // Raft ignores the second of them, and needs the first.
    await stores.discard(INDEX);
    const taken = stores.take(INDEX);
    await stores.used(INDEX);
    await stores.receive(INDEX, recordsOf(view));
    const name = taken!.directory.slice(dataDir.memberDirectory.length + 1);
    expect(await leftovers()).toEqual([name, `${name}.received`]);
    await taken!.backend.close();
  });

  test("stay whole while another one is adopted, since their receiver has them open", async () => {
    const stores = receiver();
    await stores.receive(INDEX, recordsOf(await leaderAt(INDEX, "first")));
    const first = stores.take(INDEX)!;
    await stores.receive(INDEX, recordsOf(await leaderAt(INDEX, "twin")));
    await useReceived(context, INDEX, first.directory);
    expect(await hasReceived(context, INDEX), "the twin").toBe(true);
    await stores.used(INDEX);
    expect(await hasReceived(context, INDEX)).toBe(false);
    await first.backend.close();
  });

  test("that could not be removed after a failure are removed before the next try", async () => {
    const warnings: string[] = [];
    const fs = Object.create(nodeFileSystem);
    const stores = new ReceivedStores({ ...context, fs, warn: (text) => warnings.push(text) }, 0);
    open.push(stores);
    const read = () => {
      fs.list = () => Promise.reject(new Error("too many open files"));
      return Promise.reject(new Error("cut"));
    };
    const source = { read, end: async () => {} };
    await expect(stores.receive(INDEX, { form: "records", source })).rejects.toThrow("cut");
    expect(warnings).toEqual([expect.stringContaining("too many open files")]);
    delete fs.list;
    await stores.receive(INDEX, recordsOf(await leaderAt(INDEX, "whole")));
    expect(await leftovers(), "one directory with its mark").toHaveLength(2);
  });

  test("are given up when the member stops", async () => {
    const stores = new ReceivedStores(context, 0);
    const silent: ByteSource = { read: () => new Promise(() => {}), end: async () => {} };
    const arriving = stores.receive(INDEX, { form: "records", source: silent });
    const refused = expect(arriving).rejects.toThrow("the member stops");
    await stores.close();
    await refused;
    expect(await leftovers()).toEqual([]);
  });
});

describe("a leader's db file", () => {
  async function receive(index: number): Promise<void> {
    const spool = { fs: nodeFileSystem, path: join(path, "spool") };
    const { chunks } = await saveDatabase(await leaderAt(index, "new"), spool);
    await saveReceivedDatabase(context, { index, arrival: 1 }, chunks);
  }

  test("that the log has passed is removed, unless it is being installed", async () => {
    const stores = receiver();
    stores.claim(INDEX);
    for (const index of [INDEX, INDEX + 1]) {
      await receive(index);
      await stores.discardDatabase(index);
      expect(await hasReceived(context, index)).toBe(index === INDEX);
    }
  });

  test("that a former leader ends behind the install of a later one is removed", async () => {
    const stores = receiver();
    stores.claim(INDEX + 1);
    stores.adopted(INDEX + 1);
    await receive(INDEX);
    await stores.discardDatabase(INDEX);
    expect(await hasReceived(context, INDEX)).toBe(false);
  });

  test("that comes late to an engine that forgets is removed, unless it is built from it", async () => {
    const stores = new ReceivedStores({ ...context, engine: createMemoryEngine() }, INDEX);
    for (const index of [INDEX - 1, INDEX]) {
      await receive(index);
      await stores.discardDatabase(index);
      expect(await hasReceived(context, index)).toBe(index === INDEX);
    }
  });

  test("stays for the next start when a stop ends its import", async () => {
    await receive(INDEX);
    const before = await readdir(dataDir.memberDirectory);
    const stop = AbortSignal.abort();
    await expect(buildFromReceived(context, INDEX, stop)).rejects.toBe(stop.reason);
    expect(await readdir(dataDir.memberDirectory)).toEqual(before);
    expect(await hasReceived(context, INDEX)).toBe(true);
  });

  test("of a large store gets a checkpoint as it is imported", async () => {
    const { write } = ArrivingIndex.prototype;
    const lowered = vi.spyOn(ArrivingIndex.prototype, "write");
    onTestFinished(() => lowered.mockRestore());
    // Here a store is large from 100 kB on.
    lowered.mockImplementation(function (this: ArrivingIndex, location) {
      return write.call(this, location, 100_000);
    });
    const value = keyValueOf("v".repeat(1 << 20));
    const keyAt = (main: number) => Buffer.concat([bigintToBytes(BigInt(main)), KEY.subarray(8)]);
    await leader.commit(
      Array.from({ length: 3 }, (_, i) => ({ bucket: "key", key: keyAt(3 + i), value })),
    );
    await receive(INDEX);
    const { backend, directory } = await buildFromReceived(context, INDEX);
    await backend.close();
    expect(await readdir(dataDir.memberDirectory)).toContain(
      `checkpoint-${basename(directory)}.index`,
    );
  });
});

test("an engine that has not asked for compressed values stores them plain", async () => {
  const text = "text".repeat(100_000);
  leader = await (await loadEngine("lmdb?values=zstd")).open({ directory: join(path, "leader") });
  const { chunks } = recordStream(await leaderAt(INDEX, text), "zstd+sealed");
  const stores = receiver();
  await stores.receive(INDEX, { form: "records", source: arriving(chunks) });
  const { backend } = stores.take(INDEX)!;
  const found = [textIn(backend) === text, backend.stat().sizeInUseBytes > text.length];
  await Promise.all([leader.close(), backend.close()]);
  expect(found).toEqual([true, true]);
});
