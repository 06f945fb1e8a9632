import { createMemoryEngine, MemoryDisk, type Op, type View } from "@kvorum/backends";
import {
  bigintToBytes,
  type CrashMode,
  createPrng,
  MemoryFileSystem,
  type Prng,
  SimulatedClock,
  utf8,
} from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { type ConfState, type Entry, EntryType, type RawNode } from "@kvorum/raft";
import { expect, test } from "vitest";
import type { MemberOptions } from "../../boot/member-options.ts";
import { type OpenedDisk, openDisk } from "../../boot/open-disk.ts";
import { encodeMembership } from "../../data-dir/snap-files/membership-json.ts";
import { SnapStore } from "../../data-dir/snap-files/snap-store.ts";
import { saveDatabase } from "../../data-dir/snapshot/save-snapshot.ts";
import { readPosition, writePosition } from "../../data-dir/stores/position.ts";
import { markReceived, receivedDatabasePath } from "../../data-dir/stores/received-marks.ts";
import { removeStore } from "../../data-dir/stores/remove-store.ts";
import { LogCompactor } from "../../replication/consensus/log/log-compactor.ts";
import { openRaftNode } from "../../replication/consensus/open-raft-node.ts";
import type { Proposer } from "../../replication/consensus/proposals/proposer.ts";
import type { ReadIndexQueue } from "../../replication/consensus/read-index.ts";
import { ReadyLoop } from "../../replication/consensus/ready-loop.ts";
import { FakeNode, readyWith } from "../../replication/consensus/testing/fake-node.ts";
import { createMetrics } from "../../shared/observe/metrics.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import {
  buildFromReceived,
  type InstallContext,
  installContext,
  saveReceivedDatabase,
  useReceived,
} from "./install-snapshot.ts";
import { ReceivedStores } from "./received-stores.ts";
import { keyValueOf, recordsOf } from "./testing/records-of.ts";

/**
 * Power is lost at any moment of taking over a leader's snapshot. At the next start engine and log
 * belong together: either nothing of the snapshot is there, or all.
 */

const seed = testSeed();
const CRASHES = 30;
const INSTALL_MS_MAX = 180;
const OLD_INDEX = 5;
const NEW_INDEX = 50;
const PEER_URL = "http://127.0.0.1:1";
const CRASH_MODES: readonly CrashMode[] = ["drop", "tear", "keep"];

/** A member's disk in a simulated world. */
class World {
  readonly clock = new SimulatedClock();
  readonly disk = new MemoryDisk();
  readonly prng: Prng;
  fs: MemoryFileSystem;

  constructor(prng: Prng) {
    this.prng = prng;
    const timing = { clock: this.clock, latencyMsMax: 4 };
    this.fs = new MemoryFileSystem({ ...timing, seed: prng.below(2 ** 32), hasJournal: false });
  }

  options(): MemberOptions {
    const { clock, fs, disk, prng } = this;
    const services = { services: [], extensive: false, clock };
    const options: Partial<MemberOptions> = {
      name: "default",
      dataDir: "/data",
      walDir: undefined,
      clock,
      fs,
      prng,
      engine: createMemoryEngine({
        disk,
        schedule: (apply) => void clock.after(3, apply),
        pause: () => Promise.resolve(),
      }),
      lockDirectory: async () => ({ release: async () => {} }),
      initialCluster: () => new Map([["default", [PEER_URL]]]),
      initialClusterToken: "simulated",
      initialClusterState: "new" as const,
      heartbeatIntervalMs: 100,
      electionTimeoutMs: 1_000,
      preVote: true,
      unsafeNoSync: false,
      forceNewCluster: false,
      logger: recordingLogger(),
      snapshotCountEntries: 1_000,
      snapshotCatchUpEntries: 10,
      walsMax: 5,
      walSegmentBytes: 65_536,
      snapshotsMax: 5,
      metrics: createMetrics({
        ...services,
        featureGates: {} as never,
        stats: () => ({}),
        facts: () => ({
          serverVersion: "3.7.1",
          runtimeVersion: process.version,
          memberId: undefined,
          clusterVersion: undefined,
          engine: "memory",
        }),
      }),
      onFault: () => {},
    };
    return options as MemberOptions;
  }

  async waitFor<Value>(promise: Promise<Value>): Promise<Value> {
    let isSettled = false;
    const settle = () => {
      isSettled = true;
    };
    promise.then(settle, settle);
    for (let ms = 0; !isSettled; ms++) {
      if (ms > 10_000) throw new Error("nothing happened for ten simulated seconds");
      await this.clock.run(1);
    }
    return promise;
  }

  crash(mode: CrashMode): void {
    this.fs = this.fs.crash(mode);
    this.disk.crash();
  }
}

const entry = (index: number, term: number): Entry => ({
  type: EntryType.Normal,
  term,
  index,
  data: utf8(`${index}`),
});

function contentAt(index: number, term: number, text: string): Op[] {
  const ops: Op[] = [];
  writePosition((bucket, key, value) => ops.push({ bucket, key, value }), { index, term });
  const key = Buffer.concat([bigintToBytes(2n), utf8("_"), bigintToBytes(0n)]);
  ops.push({ bucket: "key", key, value: keyValueOf(text) });
  return ops;
}

const confStateOf = (id: bigint): ConfState => ({
  voters: [id],
  learners: [],
  votersOutgoing: [],
  learnersNext: [],
  autoLeave: false,
});

/** A member that holds entries up to OLD_INDEX and has applied them. */
async function oldMember(world: World): Promise<OpenedDisk> {
  const opened = await world.waitFor(openDisk(world.options()));
  const vote = opened.log.memberId;
  const entries = [2, 3, 4, OLD_INDEX].map((index) => entry(index, 1));
  const hardState = { term: 1, vote, commit: OLD_INDEX };
  await world.waitFor(opened.log.wal.append(hardState, entries, { sync: true }));
  await world.waitFor(opened.backend.commit(contentAt(OLD_INDEX, 1, "old")));
  return opened;
}

async function leaderView(): Promise<View> {
  const source = await createMemoryEngine({ disk: new MemoryDisk() }).open({ directory: "leader" });
  await source.commit(contentAt(NEW_INDEX, 3, "new"));
  return source.view();
}

async function receiveDatabase(context: InstallContext): Promise<void> {
  const spool = { fs: new MemoryFileSystem(), path: "/spool" };
  const { chunks } = await saveDatabase(await leaderView(), spool);
  await saveReceivedDatabase(context, { index: NEW_INDEX, arrival: 1 }, chunks);
}

/** Receives a leader's snapshot, and takes it over as the Ready loop does. */
async function install(
  world: World,
  { dataDir, log }: OpenedDisk,
  form: "database" | "records",
): Promise<void> {
  const member = world.options();
  const { fs, clock } = member;
  const context = installContext(member, dataDir);
  const received = new ReceivedStores(context, 0);
  if (form === "database") await receiveDatabase(context);
  else await received.receive(NEW_INDEX, recordsOf(await leaderView()));
  const confState = confStateOf(log.memberId);
  const compactor = new LogCompactor(
    {
      member,
      wal: log.wal,
      isPersistent: true,
      isLogNeeded: () => false,
      forcedIndex: 0,
      storeSegments: () => 1,
      proposedBytes: () => 0,
      spareFollowers: (wanted: number) => wanted,
      node: {} as RawNode,
      snaps: new SnapStore({ fs, directory: dataDir.snapDirectory }),
      flush: async () => {},
      applied: () => ({ index: OLD_INDEX, term: 1 }),
      confState: () => confState,
      membership: () => ({ members: [], removed: [], clusterVersion: undefined }),
    },
    0,
  );
  const node = new FakeNode();
  await new Promise<void>((resolve, reject) => {
    const loop = new ReadyLoop({
      node,
      clock,
      log: log.wal,
      apply: () => {},
      send: () => {},
      proposer: { flush() {} } as unknown as Proposer,
      reads: { flush() {} } as unknown as ReadIndexQueue,
      snapshots: {
        save: (snapshot) => compactor.saveReceived(snapshot),
        install: async ({ metadata: { index } }) => {
          const taken = received.take(index);
          expect(taken !== undefined).toBe(form === "records");
          const { directory } = taken ?? (await buildFromReceived(context, index));
          await received.used(index);
          await useReceived(context, index, directory);
          await removeStore({ fs, directory: dataDir.engineDirectory });
          compactor.release(index);
          resolve();
        },
      },
      onSoftState: () => {},
      onFault: reject,
    });
    const data = encodeMembership({ members: [], removed: [], clusterVersion: undefined });
    node.readies.push(
      readyWith({
        snapshot: { metadata: { confState, index: NEW_INDEX, term: 3 }, data },
        hardState: { term: 3, vote: 0n, commit: NEW_INDEX },
        entries: [entry(NEW_INDEX + 1, 3)],
        mustSync: true,
      }),
    );
    loop.wake();
  });
  await compactor.stop();
}

test.each(["database", "records"] as const)(
  `an install of %s that ends at any moment is whole or not there (seed ${seed})`,
  async (form) => {
    const prng = createPrng(seed);
    const found = { old: 0, new: 0 };
    for (let crash = 0; crash < CRASHES; crash++) {
      const world = new World(prng);
      const before = await oldMember(world);
      install(world, before, form).catch(() => {});
      // More of the early moments: what decides between old and new is written first.
      // Each crash has its own part of the time, so that no seed leaves out the beginning or the end.
      const share = (crash + prng.float()) / CRASHES;
      await world.clock.run(Math.floor(share ** 2 * INSTALL_MS_MAX));
      world.crash(CRASH_MODES[prng.below(CRASH_MODES.length)]!);

      const options = world.options();
      const after = await world.waitFor(openDisk(options));
      const { position, log, backend } = after;
      const isNew = position.index === NEW_INDEX;
      found[isNew ? "new" : "old"]++;
      expect(position.index).toBe(isNew ? NEW_INDEX : OLD_INDEX);
      const [{ value }] = contentAt(0, 0, isNew ? "new" : "old").slice(-1) as [Op];
      const { key } = contentAt(0, 0, "").at(-1)!;
      expect(Buffer.from(backend.get("key", key)!).toString()).toBe(Buffer.from(value!).toString());
      // The core refuses a log that doesn't reach to what the engine has.
      const node = openRaftNode({
        member: options,
        log,
        consistentIndex: position.index,
        confState: confStateOf(log.memberId),
        snapshot: () => undefined,
        backlog: () => undefined,
        unloaded: () => undefined,
      });
      expect(node.lastIndex).toBeGreaterThanOrEqual(position.index);
      expect(node.termAt(position.index)).toBe(position.term);
    }
    // Otherwise the crashes all came too early or too late to say anything.
    expect(Math.min(found.old, found.new), JSON.stringify(found)).toBeGreaterThan(2);
  },
);

test("a database that was received is there after a power loss", async () => {
  const world = new World(createPrng(seed));
  const { dataDir } = await oldMember(world);
  await world.waitFor(receiveDatabase(installContext(world.options(), dataDir)));
  world.crash("drop");
  const context = installContext(world.options(), dataDir);
  const { backend } = await world.waitFor(buildFromReceived(context, NEW_INDEX));
  expect(readPosition((bucket, key) => backend.get(bucket, key)).index).toBe(NEW_INDEX);
});

test.each([OLD_INDEX, NEW_INDEX])(
  "a start removes a database at %i that the log doesn't know",
  async (index) => {
    const world = new World(createPrng(seed));
    const { dataDir } = await oldMember(world);
    const context = installContext(world.options(), dataDir);
    const path = receivedDatabasePath(dataDir, index);
    await world.waitFor(context.fs.writeFile(path, utf8("came late")));
    world.crash("keep");
    await world.waitFor(openDisk(world.options()));
    expect(await world.waitFor(world.fs.stat(path))).toBeUndefined();
  },
);

test("an engine without persistence keeps the one database that it is built from", async () => {
  const world = new World(createPrng(seed));
  const { dataDir } = await oldMember(world);
  const context = { ...installContext(world.options(), dataDir), engine: createMemoryEngine() };
  for (const index of [0x10, 0x20, 0x30]) {
    await world.waitFor(context.fs.writeFile(receivedDatabasePath(dataDir, index), utf8("db")));
  }
  await world.waitFor(useReceived(context, 0x20, "unused"));
  const names = await world.waitFor(context.fs.list(dataDir.snapDirectory));
  expect(names.filter((name) => name.endsWith(".snap.db"))).toEqual([
    "0000000000000020.snap.db",
    "0000000000000030.snap.db",
  ]);
});

test("a received store whose directory is gone is missing, not empty", async () => {
  const world = new World(createPrng(seed));
  const context = installContext(world.options(), (await oldMember(world)).dataDir);
  await world.waitFor(markReceived(context, `db-${NEW_INDEX.toString(16).padStart(16, "0")}1`));
  const building = world.waitFor(buildFromReceived(context, NEW_INDEX));
  await expect(building).rejects.toMatchObject({ code: "NOT_FOUND" });
});

test("nothing stays of a database that breaks off while it arrives", async () => {
  const world = new World(createPrng(seed));
  const { dataDir } = await oldMember(world);
  const { fs } = world;
  async function* breaksOff(): AsyncGenerator<Buffer> {
    yield Buffer.alloc(4096, 1);
    throw new Error("the sender went away");
  }
  const before = await world.waitFor(fs.list(dataDir.snapDirectory));
  const saving = saveReceivedDatabase({ fs, dataDir }, { index: 9, arrival: 1 }, breaksOff());
  await expect(world.waitFor(saving)).rejects.toThrow("the sender went away");
  expect(await world.waitFor(fs.list(dataDir.snapDirectory))).toEqual(before);
});

test("a snapshot that was given up in a crash does not hide a later one of lower index", async () => {
  const world = new World(createPrng(seed));
  const { log, dataDir } = await oldMember(world);
  const confState = confStateOf(log.memberId);
  const entries = [1, 2, 3].map((step) => entry(NEW_INDEX + step, 3));
  await world.waitFor(log.wal.saveSnapshot({ index: NEW_INDEX + 2, term: 2, confState }));
  await world.waitFor(receiveDatabase(installContext(world.options(), dataDir)));
  await world.waitFor(log.wal.saveSnapshot({ index: NEW_INDEX, term: 3, confState }));
  const hardState = { term: 3, vote: 0n, commit: NEW_INDEX + 3 };
  await world.waitFor(log.wal.append(hardState, entries, { sync: true }));
  world.crash("keep");
  const { position } = await world.waitFor(openDisk(world.options()));
  expect(position).toEqual({ index: NEW_INDEX, term: 3 });
});

test("a start makes durable what a failed write has left in the log", async () => {
  const world = new World(createPrng(seed));
  const { log } = await oldMember(world);
  world.fs.inject({ operation: "write", code: "EIO", pathPart: ".wal" });
  const entries = [{ ...entry(OLD_INDEX + 1, 1), data: Buffer.alloc(2_000, 1) }];
  const failing = log.wal.append(undefined, entries, { sync: true });
  await expect(world.waitFor(failing)).rejects.toThrow("EIO");
  // What a start finds, it acknowledges.
  for (const mode of ["keep", "drop"] as const) {
    world.crash(mode);
    const found = await world.waitFor(openDisk(world.options()));
    expect(found.log.entries.at(-1)?.index, mode).toBe(OLD_INDEX + 1);
  }
});

test("a start is refused when the database of a committed snapshot is gone", async () => {
  const world = new World(createPrng(seed));
  const { wal, memberId } = (await oldMember(world)).log;
  const confState = confStateOf(memberId);
  await world.waitFor(wal.saveSnapshot({ index: NEW_INDEX, term: 3, confState }));
  await world.waitFor(wal.append({ term: 3, vote: 0n, commit: NEW_INDEX }, [], { sync: true }));
  world.crash("keep");
  await expect(world.waitFor(openDisk(world.options()))).rejects.toThrow("snapshot file");
});
