import { etcdserverpb } from "@kvorum/api";
import {
  type Backend,
  createMemoryEngine,
  type FastView,
  loadEngine,
  MemoryDisk,
  type Op,
} from "@kvorum/backends";
import { type BoltStream, snapshotStream } from "@kvorum/backends/boltfile";
import { CONSISTENT_INDEX_KEY, StoreDigest } from "@kvorum/backends/digest";
import { byteSourceOf, recordStream } from "@kvorum/backends/recordstream";
import { MemoryFileSystem, utf8 } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { scratchDirectory } from "@kvorum/base/testing";
import { checkedView, checkStore, encodeRevisionKey, isLoss, scrubStore } from "@kvorum/mvcc";
import { describe, expect, onTestFinished, test } from "vitest";
import { summarizeStore } from "../../boot/read-store.ts";
import { openDataDir } from "../../data-dir/data-dir.ts";
import { fillStore, importRecords } from "../../data-dir/snapshot/fill-store.ts";
import { collect } from "../../data-dir/snapshot/test-support.ts";
import { readPosition, writePosition } from "../../data-dir/stores/position.ts";
import { exportStore } from "../../operations/offline/export-store.ts";
import { Cluster } from "../../shared/cluster/cluster.ts";
import { openingOf } from "../../testing/open-content.ts";
import { isCorruption } from "./is-corruption.ts";
import { type OpenedStore, openStore } from "./open-store.ts";
import { writeDigest } from "./testing/write-digest.ts";

const UNPACED = { clock: nodeClock, pauseFactor: () => 0, isStopped: () => false };

const PUT = etcdserverpb.PutRequest.decode(new Uint8Array(0));
const POSITION = { index: 50, term: 3 };
const directory = "/db";

async function open(backend: Backend): Promise<OpenedStore> {
  const opening = await openingOf(nodeClock, new MemoryDisk());
  const beforeCommit: typeof opening.beforeCommit = (put) => writePosition(put, POSITION);
  const opened = await openStore({ ...opening, backend, beforeCommit });
  onTestFinished(() => close(opened));
  return opened;
}

async function close({ store, buffered }: OpenedStore): Promise<void> {
  await store.close();
  await buffered.close();
}

/** Revisions 7 to 11 of five keys, a compaction that has deleted 2 to 6, and a lease. */
async function filled(backend: Backend): Promise<OpenedStore> {
  const opened = await open(backend);
  const value = Buffer.alloc(1_000, "compressible");
  for (let i = 0; i < 10; i++) opened.store.put({ ...PUT, key: utf8(`k${i % 5}`), value });
  opened.lessor.grant(1n, 60);
  await opened.store.compact(11).done;
  return opened;
}

const viewOf = ({ buffered }: OpenedStore) => checkedView(buffered.sizes, () => buffered.view());
const digestOf = (backend: Backend) =>
  StoreDigest.decode(backend.get("meta", CONSISTENT_INDEX_KEY));

async function withView<Result>(
  opening: Promise<FastView>,
  read: (view: FastView) => Promise<Result>,
): Promise<Result> {
  const view = await opening;
  return read(view).finally(() => view.close());
}

const asBolt = async (view: FastView) => collect(await snapshotStream(view));
const asRecords = (view: FastView) => collect({ ...recordStream(view), totalBytes: 0 });

const DAMAGES: readonly Op[] = [
  { bucket: "key", key: encodeRevisionKey(3, 0), value: utf8("a lost deletion") },
  { bucket: "auth", key: utf8("authRevision"), value: Buffer.alloc(8) },
];

describe.each(["lmdb", "leveldb?values=zstd", "sqlite", "memory"])("on %s", (name) => {
  async function filledStore(): Promise<OpenedStore> {
    const path = scratchDirectory("digest");
    return filled(await (await loadEngine(name)).open({ directory: path }));
  }

  test("hashes and exports are the same with a digest and without", async () => {
    const opened = await filledStore();
    const seen = async () => [
      await opened.store.hash(),
      await opened.store.hashKv(0),
      await withView(viewOf(opened), asBolt),
      await withView(viewOf(opened), asRecords),
    ];
    await scrubStore(opened.buffered, UNPACED);
    expect(digestOf(opened.backend)?.count("key")).toBe(5);
    const withDigest = await seen();
    opened.buffered.digest = undefined;
    await opened.buffered.flush();
    expect(opened.backend.get("meta", CONSISTENT_INDEX_KEY)).toHaveLength(8);
    expect(await seen()).toEqual(withDigest);
  });

  test.each(DAMAGES)("all that read bucket $bucket whole find its lost write", async (damage) => {
    const opened = await filledStore();
    await opened.backend.commit([damage]);
    // A later commit must not cover it up.
    opened.store.put({ ...PUT, key: utf8("later") });
    const reads = [
      () => withView(viewOf(opened), asRecords),
      () => withView(viewOf(opened), asBolt),
      // A bounded snapshot scans the revisions only in the engine's thread, if it has one.
      () => withView(viewOf(opened), (view) => asBolt({ ...view, scan: unchecked(opened) })),
      () => withView(opened.backend.view(), checkStore),
      () => opened.store.hash(),
      () => scrubStore(opened.buffered, UNPACED),
    ];
    for (const read of name === "memory" ? reads.toSpliced(2, 1) : reads) {
      const error = await read().catch((thrown: unknown) => thrown);
      expect(error, String(read)).toSatisfy(isCorruption);
      expect(String(error)).toContain(`bucket "${damage.bucket}"`);
    }
  });

  function unchecked({ backend }: OpenedStore): FastView["scan"] {
    return async function* (bucket) {
      const view = await backend.view();
      yield* view.scan(bucket);
      await view.close();
    };
  }
});

describe("an imported store", () => {
  /** @param isKept whether the new store's engine keeps an operation */
  async function imported(isKept: (op: Op) => boolean): Promise<Backend> {
    const source = await filled(await createMemoryEngine().open({ directory }));
    const backend = await createMemoryEngine().open({ directory });
    const commit = backend.commit.bind(backend);
    backend.commit = (ops) => commit(ops.filter(isKept));
    const engine = { ...createMemoryEngine(), open: async () => backend };
    return withView(viewOf(source), (view) => {
      const options = { takesCompressed: false, onBlock: () => {} };
      const records = byteSourceOf(recordStream(view, "none").chunks, "the store");
      return fillStore(engine, { directory, fill: (to) => importRecords(records, to, options) });
    });
  }

  test("has a true digest before it is opened", async () => {
    const backend = await imported(() => true);
    expect(digestOf(backend)?.count("key")).toBe(5);
    expect((await open(backend)).store.stat().keys).toBe(5);
  });

  test.each(["key", "lease", "auth"])("is refused if its engine forgot bucket %s", async (lost) => {
    const backend = await imported(({ bucket }) => bucket !== lost);
    await expect(open(backend)).rejects.toThrow(`lost a write to bucket "${lost}"`);
  });
});

describe("a stopped store", () => {
  async function stoppedWith(...ops: Op[]): Promise<() => Promise<Backend>> {
    const engine = createMemoryEngine({ disk: new MemoryDisk() });
    await close(await filled(await engine.open({ directory })));
    const backend = await engine.open({ directory });
    await backend.commit(ops);
    await backend.close();
    return () => engine.open({ directory });
  }
  const lose = (key: string): Op => ({ bucket: "meta", key: utf8(key), value: undefined });

  test("that is refused gets no commit", async () => {
    const backend = await (await stoppedWith(DAMAGES[1]!))();
    const opening = await openingOf(nodeClock, new MemoryDisk());
    let commits = 0;
    const refused = openStore({ ...opening, backend, beforeCommit: () => void commits++ });
    await expect(refused).rejects.toSatisfy(isLoss);
    expect(commits).toBe(0);
  });

  test("that has lost a write is exported only once it is accepted", async () => {
    const open = await stoppedWith(DAMAGES[0]!);
    const place = { fs: new MemoryFileSystem(), dataDir: "/data" };
    const lock = async () => ({ release: async () => {} });
    const memory = createMemoryEngine();
    const engine = { ...memory, capabilities: { ...memory.capabilities, persistent: true }, open };
    await (await openDataDir({ ...place, lock, engine: engine.name })).release();
    const take = async (snapshot: BoltStream) => void (await collect(snapshot));
    const save = () =>
      exportStore({
        ...place,
        lock,
        loadEngine: async () => engine,
        take,
        clock: nodeClock,
        onLoss: () => {},
      });
    await expect(save()).rejects.toThrow(/bucket "key".* kvorumutl accept --data-dir \/data$/);
    const backend = await open();
    await writeDigest(backend).finally(() => backend.close());
    expect(await save()).toMatchObject({ index: POSITION.index });
  });

  test.each([[["consistent_index"]], [["consistent_index", "term"]]])(
    "that has lost %j is not taken for a new one",
    async (keys) => {
      const backend = await (await stoppedWith(...keys.map(lose)))();
      await expect(summarizeStore(backend)).rejects.toThrow("has lost consistent_index");
    },
  );

  test.each([
    ["meta", "consistent_index", "\0\0\0"],
    ["meta", "term", ""],
    ["meta", "finishedCompactRev", "short"],
    ["auth", "authRevision", "\0"],
    ["auth", "authEnabled", ""],
    ["authUsers", "ann", "\n\x05a"],
    ["authRoles", "reader", "\n\x05a"],
    ["lease", "12345678", "\x08"],
    ["alarm", "\x08", ""],
    ["members", "1", '{"id":'],
    ["members_removed", "no id", "removed"],
    ["cluster", "downgrade", "{"],
  ] as const)("with too short a record in %s (%j) is corrupt", async (bucket, key, value) => {
    // Without a digest, as an earlier release leaves it.
    const position: Op = { bucket: "meta", key: CONSISTENT_INDEX_KEY, value: Buffer.alloc(8) };
    const backend = await (
      await stoppedWith(position, { bucket, key: utf8(key), value: utf8(value) })
    )();
    const start = async (): Promise<void> => {
      readPosition((from, name) => backend.get(from, name));
      const opening = await openingOf(nodeClock, new MemoryDisk());
      const opened = await openStore({ ...opening, backend });
      await new Cluster({ id: 1n, store: opened.buffered }).load().finally(() => close(opened));
    };
    const error = await start().catch((thrown: unknown) => thrown);
    expect(error).toSatisfy(isCorruption);
    expect(String(error)).toMatch(/the stored .* is corrupt/);
  });
});
