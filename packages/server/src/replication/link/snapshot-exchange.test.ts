import { buffer } from "node:stream/consumers";
import { BackendError, createMemoryEngine, type Op } from "@kvorum/backends";
import { MemoryFileSystem, SimulatedClock } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { BufferedBackend, encodeRevisionKey } from "@kvorum/mvcc";
import { type Message, MessageType, type Progress } from "@kvorum/raft";
import { expect, test } from "vitest";
import type { ArrivingStore } from "../../data-dir/snapshot/send-store.ts";
import { writePosition } from "../../data-dir/stores/position.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import type { InstallContext } from "../../state-machine/store/install-snapshot.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import type { ReceivedStores } from "../../state-machine/store/received-stores.ts";
import type { Consensus } from "../consensus/consensus.ts";
import type { SnapshotContent } from "../peer/snapshot/send-snapshot.ts";
import { messageOf } from "../peer/testing/messages.ts";
import type { ReplicationOptions } from "../replication-options.ts";
import { SnapshotExchange } from "./snapshot-exchange.ts";

const INDEX = 50;
const MIB = 2 ** 20;
const MINUTE_MS = 60_000;

interface Sent {
  readonly message: Message;
  readonly content: SnapshotContent;
}

/** A leader whose store stands at `INDEX`; member 2 takes records, 3 the db file alone, 4 files. */
async function leader({ hasFiles = false, mebibytes = 0 } = {}) {
  const backend = await createMemoryEngine().open({ directory: "leader" });
  const ops: Op[] = [];
  writePosition((bucket, key, value) => ops.push({ bucket, key, value }), {
    index: INDEX,
    term: 3,
  });
  await backend.commit(ops);
  const clock = new SimulatedClock();
  const onFault = (error: unknown) => expect.unreachable(String(error));
  const buffered = new BufferedBackend({ backend, clock: nodeClock, onFault });
  for (let i = 1; i <= mebibytes; i++) buffered.putRecord(i, 0, Buffer.alloc(MIB), false);
  const takeView = backend.view.bind(backend);
  if (hasFiles) backend.view = async () => Object.assign(await takeView(), { async *files() {} });
  const fs = new MemoryFileSystem();
  await fs.makeDirectory("/snap");
  const progress = new Map<bigint, Pick<Progress, "match">>();
  const reports: boolean[] = [];
  const node = {
    status: () => ({ progress }),
    reportSnapshot: (_: bigint, arrived: boolean) => void reports.push(arrived),
    pendingSnapshotIndex: INDEX,
    committedIndex: INDEX,
    term: 3,
  };
  const sent: Sent[] = [];
  const discarded: (number | string)[] = [];
  const damages: Error[] = [];
  const logged: string[] = [];
  const unseen = { observe() {} };
  const exchange = new SnapshotExchange({
    member: {
      clock,
      logger: recordingLogger((_level, text) => void logged.push(text)),
      metrics: {
        histograms: { backendSnapshot: unseen, snapshotDbSave: unseen, snapshotDbSync: unseen },
      },
    } as unknown as ReplicationOptions,
    opened: { backend, buffered } as unknown as OpenedStore,
    context: {
      fs,
      dataDir: { snapDirectory: "/snap", memberDirectory: "/" },
    } as unknown as InstallContext,
    received: {
      async receive(_index: number, { source }: ArrivingStore) {
        while ((await source.read(MIB)).length === MIB);
      },
      discard: async (index: number) => void discarded.push(index),
      discardDatabase: async (index: number) => void discarded.push(`db file ${index}`),
    } as unknown as ReceivedStores,
    transport: {
      respondingSinceMs: () => undefined,
      snapshotCoding: (id) => (id === 4n ? "zstd" : "none"),
      snapshotForm: (id) => (["records", "database", "files"] as const)[Number(id) - 2]!,
      sendSnapshot: (message, content) => void sent.push({ message, content }),
    },
    consensus: () => ({ node, wake() {} }) as unknown as Consensus,
    onCorruption: (error) => void damages.push(error),
  });
  return {
    node,
    clock,
    fs,
    progress,
    exchange,
    sent,
    discarded,
    backend,
    buffered,
    damages,
    reports,
    logged,
  };
}

const snapshotTo = (to: bigint) => messageOf({ type: MessageType.Snap, to, from: 1n, term: 3 });

test("a store is sent as records to a member that accepts them, and otherwise as a db file", async () => {
  const { exchange, sent } = await leader();
  exchange.send(snapshotTo(2n));
  await expect.poll(() => sent.length).toBe(1);
  exchange.send(snapshotTo(3n));
  await expect.poll(() => sent.length).toBe(2);
  expect(sent.map(({ content }) => content.form)).toEqual(["records", "database"]);
  expect(sent.map(({ message }) => message.snapshot?.metadata.index)).toEqual([INDEX, INDEX]);
  for (const { content } of sent) content.close();
});

test.each([2n, 3n])("a store that has lost a record does not reach member %s", async (to) => {
  const { exchange, sent, backend, buffered, damages } = await leader({ mebibytes: 3 });
  await buffered.flush();
  await backend.commit([{ bucket: "key", key: encodeRevisionKey(2, 0), value: undefined }]);
  exchange.send(snapshotTo(to));
  await expect.poll(() => sent.length + damages.length).toBe(1);
  for (const { content } of sent) await expect(buffer(content.chunks)).rejects.toThrow("has lost");
  expect(damages.map(String)).toEqual([expect.stringContaining("has lost 1 of")]);
});

test("records go in the coding that their receiver reads", async () => {
  const codingFor = async (to: bigint) => {
    const { exchange, sent } = await leader({ mebibytes: 1 });
    exchange.send(snapshotTo(to));
    await expect.poll(() => sent.length).toBe(1);
    const codings: number[] = [];
    for await (const chunk of sent[0]!.content.chunks) codings.push(chunk[13]!);
    return codings[0];
  };
  expect(await codingFor(2n)).toBe(0);
  expect(await codingFor(4n)).toBe(2);
});

test("a db file that was received survives a power loss", async () => {
  const { exchange, sent, fs } = await leader();
  exchange.send(snapshotTo(3n));
  await expect.poll(() => sent.length).toBe(1);
  const { message, content } = sent[0]!;
  await exchange.receiveDatabase(message, content.chunks);
  const found = await fs.crash("drop").stat("/snap/0000000000000032.snap.db");
  expect(found?.sizeBytes).toBe(content.totalBytes);
});

test("a large db file is sent while it is made, and takes no space on the leader's disk", async () => {
  const { exchange, sent, fs } = await leader({ mebibytes: 20 });
  exchange.send(snapshotTo(3n));
  await expect.poll(() => sent.length).toBe(1);
  const { chunks, totalBytes } = sent[0]!.content;
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    expect(await fs.list("/snap")).toEqual([]);
  }
  expect(bytes).toBe(totalBytes);
  expect(bytes).toBeGreaterThan(20 * 2 ** 20);
});

test("a db file that is given up before its first byte is removed", async () => {
  const { exchange, sent, fs } = await leader();
  exchange.send(snapshotTo(3n));
  await expect.poll(() => sent.length).toBe(1);
  expect(await fs.list("/snap")).toHaveLength(1);
  sent[0]!.content.close();
  await expect.poll(() => fs.list("/snap")).toEqual([]);
});

test("a db file that is given up and can't be removed is only logged", async () => {
  const { exchange, sent, fs, logged } = await leader();
  exchange.send(snapshotTo(3n));
  await expect.poll(() => sent.length).toBe(1);
  fs.remove = () => Promise.reject(new Error("EIO"));
  sent[0]!.content.close();
  await expect.poll(() => logged).toContain("failed to clean up after sending a snapshot");
});

test("a store goes as files where both have them, and as records once that has failed", async () => {
  const formsOf = async (hasFiles: boolean, outcomes: readonly boolean[]) => {
    const { exchange, sent } = await leader({ hasFiles });
    for (const [i, arrived] of outcomes.entries()) {
      exchange.send(snapshotTo(4n));
      await expect.poll(() => sent.length).toBe(i + 1);
      sent[i]!.content.close();
      exchange.report(snapshotTo(4n), arrived);
    }
    return sent.map(({ content }) => content.form).join(" ");
  };
  expect(await formsOf(true, [true, false, true, true])).toBe("files files records files");
  expect(await formsOf(false, [true])).toBe("records");
});

test("a leader holds its log until the receiver has made the snapshot its store", async () => {
  const { exchange, sent, progress, clock } = await leader();
  expect(exchange.needsLog).toBe(false);
  progress.set(2n, { match: 0 });
  exchange.send(snapshotTo(2n));
  await expect.poll(() => sent.length).toBe(1);
  clock.advance(20 * MINUTE_MS);
  expect(exchange.needsLog, "while it is under way").toBe(true);
  sent[0]!.content.close();
  exchange.report(snapshotTo(2n), true);
  clock.advance(2 * MINUTE_MS);
  expect(exchange.needsLog, "while it is installed").toBe(true);
  progress.set(2n, { match: INDEX });
  expect(exchange.needsLog, "when entries follow").toBe(true);
  clock.advance(MINUTE_MS);
  expect(exchange.needsLog).toBe(false);
});

test("a leader holds its log for no snapshot that failed, and not for ever", async () => {
  const { exchange, sent, progress, clock } = await leader();
  progress.set(2n, { match: 0 });
  for (const arrived of [false, true]) {
    exchange.send(snapshotTo(2n));
    await expect.poll(() => sent.length).toBe(1);
    sent.pop()!.content.close();
    exchange.report(snapshotTo(2n), arrived);
    expect(exchange.needsLog).toBe(arrived);
  }
  clock.advance(11 * MINUTE_MS);
  expect(exchange.needsLog, "some time for what follows").toBe(true);
  clock.advance(MINUTE_MS);
  expect(exchange.needsLog).toBe(false);
});

test("what raft has no use for is discarded", async () => {
  const { exchange, discarded } = await leader();
  const confState = { voters: [1n], learners: [], votersOutgoing: [], learnersNext: [] };
  for (const index of [INDEX, INDEX - 1, INDEX + 1]) {
    const metadata = { index, term: 3, confState: { ...confState, autoLeave: false } };
    exchange.stepped({ ...snapshotTo(2n), snapshot: { metadata, data: Buffer.alloc(0) } });
  }
  expect(discarded).toEqual([INDEX - 1, `db file ${INDEX - 1}`, INDEX + 1]);
});

test.each([
  ["records", 2n, "key"],
  ["a db file", 3n, "key"],
  ["the members", 2n, "members"],
] as const)(
  "corruption that is met in %s is reported, and no other error",
  async (_, to, bucket) => {
    for (const [code, text, isTold] of [
      ["CORRUPT", "wrong checksum", true],
      ["IO", "EIO: i/o error, read", true],
      ["IO", "IO error: 5.ldb: I/O error", true],
      ["IO", "disk I/O error", false],
      ["IO", "EMFILE: too many open files", false],
    ] as const) {
      const { exchange, sent, backend, damages } = await leader();
      const error = new BackendError(code, text);
      const takeView = backend.view.bind(backend);
      let isMet = false;
      backend.view = async () => {
        const view = await takeView();
        async function* scan(...asked: Parameters<typeof view.scan>) {
          if (asked[0] !== bucket) return yield* view.scan(...asked);
          isMet = true;
          throw error;
        }
        return { scan, close: () => view.close() };
      };
      exchange.send(snapshotTo(to));
      await expect.poll(() => isMet).toBe(true);
      await expect.poll(() => sent.length === 1 || !exchange.needsLog).toBe(true);
      for (const { content } of sent) await expect(buffer(content.chunks)).rejects.toBe(error);
      expect(damages).toEqual(isTold ? [error] : []);
    }
  },
);

test("raft hears of a second failure after a pause, in which the log is not held", async () => {
  const { exchange, sent, clock, reports } = await leader();
  for (let i = 0; i < 2; i++) {
    exchange.send(snapshotTo(2n));
    await expect.poll(() => sent.length).toBe(1);
    clock.advance(MINUTE_MS);
    sent.pop()!.content.close();
    exchange.report(snapshotTo(2n), false);
  }
  expect(reports).toEqual([false]);
  expect(exchange.needsLog).toBe(false);
  clock.advance(MINUTE_MS);
  expect(reports).toEqual([false, false]);
});

test("a snapshot is ahead until it is taken, and a failure counts for some minutes", async () => {
  const { exchange, sent, clock } = await leader({ hasFiles: true });
  exchange.send(snapshotTo(4n));
  expect(exchange.isAheadFor(4n)).toBe(true);
  await expect.poll(() => sent.length).toBe(1);
  expect(exchange.isAheadFor(4n)).toBe(false);
  exchange.report(snapshotTo(4n), false);
  expect(exchange.isAheadFor(4n)).toBe(true);
  clock.advance(6 * MINUTE_MS);
  exchange.send(snapshotTo(4n));
  await expect.poll(() => sent.length).toBe(2);
  expect(sent.map(({ content }) => content.form)).toEqual(["files", "files"]);
  exchange.report(snapshotTo(4n), false);
  exchange.send(snapshotTo(4n));
  await expect.poll(() => sent.length).toBe(3);
  clock.advance(MINUTE_MS);
  exchange.report(snapshotTo(4n), false);
  expect(exchange.isAheadFor(4n), "during a pause").toBe(false);
  clock.advance(MINUTE_MS);
  expect(exchange.isAheadFor(4n)).toBe(true);
  for (const { content } of sent) content.close();
});

test("a new term cuts a snapshot off, which counts for nothing against the next", async () => {
  const { node, progress, exchange, sent, reports } = await leader({ mebibytes: 3 });
  progress.set(2n, { match: 0 });
  exchange.send(snapshotTo(2n));
  await expect.poll(() => sent.length).toBe(1);
  node.term = 4;
  exchange.send({ ...snapshotTo(2n), term: 4 });
  await expect.poll(() => sent.length).toBe(2);
  await expect(buffer(sent[0]!.content.chunks)).rejects.toThrow("term 3 has ended");
  exchange.report(sent[0]!.message, false);
  expect([reports, exchange.isAheadFor(2n)]).toEqual([[], false]);
  node.term = 5;
  await expect(buffer(sent[1]!.content.chunks)).rejects.toThrow("term 4 has ended");
  exchange.report(sent[1]!.message, false);
  expect([reports, exchange.needsLog]).toEqual([[], false]);
});

test.each([true, false])(
  "a late report of an earlier term (%s) is not passed to raft",
  async (arrived) => {
    const { node, exchange, sent, reports } = await leader();
    exchange.send(snapshotTo(2n));
    await expect.poll(() => sent.length).toBe(1);
    node.term = 5;
    sent[0]!.content.close();
    exchange.report(sent[0]!.message, arrived);
    expect(reports).toEqual([]);
  },
);

test("a follower stops storing a snapshot of an earlier term", async () => {
  const { node, exchange, fs } = await leader();
  async function* db() {
    yield Buffer.alloc(10);
    node.term = 4;
    yield Buffer.alloc(10);
  }
  await expect(exchange.receiveDatabase(snapshotTo(1n), db())).rejects.toThrow("term 3 has ended");
  expect(await fs.list("/snap")).toEqual([]);
  const source = { read: async () => Buffer.alloc(1), end: async () => {} };
  const store = { form: "records", source } as const;
  await exchange.receiveStore({ ...snapshotTo(1n), term: 4 }, store);
  await expect(exchange.receiveStore(snapshotTo(1n), store)).rejects.toThrow("term 3 has ended");
});

test.each(["database", "records"] as const)(
  "an arrival as %s leaves a tenth of the free space, or 128 MiB",
  async (form) => {
    const receive = async (freeMib: number, sentMib: number) => {
      const { exchange, fs } = await leader();
      let taken = 0;
      // Each piece takes ten times its size, as a compressed one may.
      fs.freeBytes = async () => (freeMib - 10 * taken) * MIB;
      const read = async () => Buffer.alloc(++taken < sentMib ? MIB : 1);
      async function* db() {
        while (taken < sentMib) yield await read();
      }
      if (form === "database") await exchange.receiveDatabase(snapshotTo(1n), db());
      else await exchange.receiveStore(snapshotTo(1n), { form, source: { read, async end() {} } });
    };
    await receive(200, 18);
    await expect(receive(200, 30)).rejects.toThrow(`only ${10 * MIB} remain`);
    await expect(receive(1_500, 160)).rejects.toThrow(`only ${120 * MIB} remain; free some space`);
  },
);
