import type { RawRangeResponse, RawResponse } from "@kvorum/api";
import { encodeProposal, etcdserverpb, mvccpb, ProposalField } from "@kvorum/api";
import { createMemoryEngine, MemoryDisk } from "@kvorum/backends";
import { readConsistentIndex } from "@kvorum/backends/digest";
import { createPrng, MemoryFileSystem, SimulatedClock } from "@kvorum/base";
import { isSeedGiven, testSeeds } from "@kvorum/base/testing";
import { checkedView, mvccLimits, revisionKeyMain, scrubStore } from "@kvorum/mvcc";
import { type Entry, EntryType } from "@kvorum/raft";
import { afterEach, expect, test } from "vitest";
import { limits as checkpointLimits } from "../../packages/mvcc/src/recovery/checkpoint/limits.ts";
import { RandomRequests } from "../../packages/mvcc/src/testing/random-requests.ts";
import { recordsOf } from "../../packages/mvcc/src/testing/records-of.ts";
import { op, plain, putOf, rangeOf, txnOf } from "../../packages/mvcc/src/testing/requests.ts";
import { mortal, settled } from "../../packages/mvcc/src/testing/simulated-process.ts";
import { FakeOutput } from "../../packages/mvcc/src/watch/testing/fake-output.ts";
import { createRequest } from "../../packages/mvcc/src/watch/testing/requests.ts";
import { historyOf } from "../../packages/server/src/boot/open-history.ts";
import { encodeHistory } from "../../packages/server/src/data-dir/history/history.ts";
import { readPosition, writePosition } from "../../packages/server/src/data-dir/stores/position.ts";
import { Cluster } from "../../packages/server/src/shared/cluster/cluster.ts";
import { Applier } from "../../packages/server/src/state-machine/apply/applier.ts";
import { ApplyLoop } from "../../packages/server/src/state-machine/apply/apply-loop.ts";
import { Quota } from "../../packages/server/src/state-machine/quota.ts";
import { openStore } from "../../packages/server/src/state-machine/store/open-store.ts";
import { openingOf } from "../../packages/server/src/testing/open-content.ts";

const UNPACED = { clock: new SimulatedClock(), pauseFactor: () => 0, isStopped: () => false };

const RUNS = 3;
/** Further runs follow, up to this many, until each action has met a paused entry. */
const FURTHER_RUNS_MAX = 30;
const ACTIONS = ["hash", "kill", "scrub", "snapshot", "stop", "watch"];
const ENTRIES = 70;
const LEASES = [1n, -2n];
const ALL_KEYS = { key: "\0", rangeEnd: "\0" };
const USUAL = { store: { ...mvccLimits }, checkpoints: { ...checkpointLimits } };

function restoreLimits(): void {
  Object.assign(mvccLimits, USUAL.store);
  Object.assign(checkpointLimits, USUAL.checkpoints);
}

afterEach(restoreLimits);

/**
 * One member applies random entries whole, and notes its state after each. Another applies them a
 * key or two at a time, is killed and stopped in the middle of them, and is looked at between all
 * slices. Whatever is seen must be the first member's state at the second's applied index.
 * KVORUM_SEED repeats a run, KVORUM_SEEDS makes more.
 */
test("nobody sees half an entry, and each applies once", { timeout: 600_000 }, async () => {
  const reached = new Set<string>();
  const run = (seed: number) =>
    new Run(seed, reached).all().catch((cause: unknown) => {
      throw new Error(`KVORUM_SEED=${seed}`, { cause });
    });
  const seeds = testSeeds(RUNS);
  for (const seed of seeds) await run(seed);
  if (isSeedGiven()) return;
  for (let i = 1; i <= FURTHER_RUNS_MAX && reached.size < ACTIONS.length; i++) {
    await run(seeds.at(-1)! + i);
  }
  expect([...reached].sort()).toEqual(ACTIONS);
});

type Life = Awaited<ReturnType<typeof start>>;

interface Machine {
  readonly clock: SimulatedClock;
  readonly disk: MemoryDisk;
  fs: MemoryFileSystem;
  /** By index. */
  readonly responses: unknown[];
}

/** Wires a store to an apply loop as a member does. A millisecond passes between two slices. */
async function start(machine: Machine) {
  const process = { isOver: false };
  const clock = mortal(machine.clock, process);
  const base = await openingOf(clock, new MemoryDisk());
  const schedule = (apply: () => void) => void clock.after(2, apply);
  const engine = createMemoryEngine({ disk: machine.disk, schedule, pause: async () => {} });
  const backend = await engine.open({ directory: "/db" });
  let position = readPosition(backend.get.bind(backend));
  const log = { history: { index: 0, origin: undefined, epochs: [] } };
  const history = historyOf({ clock }, { backend, position, log });
  const indexCheckpoints = { sinceBytesMin: 1, checkIntervalMs: 3 };
  const options = { ...base.options, fs: machine.fs, indexCheckpoints };
  const opened = await openStore({
    ...base,
    options,
    backend,
    engineDirectory: "/db",
    sum: history.sum,
    beforeCommit: (put) => writePosition(put, position, encodeHistory(history.build())),
  });
  const applier = new Applier({
    opened,
    cluster: new Cluster({ id: 1n, store: opened.buffered }),
    logger: options.logger,
    quota: new Quota(2 ** 30, () => 0),
    onQuotaExceeded: () => {},
    onClusterVersion: () => {},
  });
  const loop = new ApplyLoop({
    clock: { ...clock, soon: (callback) => void clock.after(1, callback) },
    consistentIndex: position.index,
    consistentTerm: position.term,
    prepare: (proposal, consumer) => applier.prepare(proposal, consumer),
    apply: (proposal, index, consumer) => applier.apply(proposal, index, consumer),
    takeOwner: (_, index) => ({
      consumer: { allowanceBytes: index % 2 === 0 ? 40 : undefined },
      applied(response) {
        machine.responses[index] = simplify(response as RawResponse);
      },
      failed(error) {
        machine.responses[index] = error.message;
      },
    }),
    onEntry(entry) {
      position = entry;
      history.applying(entry, opened.store.currentRevision);
    },
    applyConfChange: () => {},
    onEmptyEntry: () => {},
    underPressure: () => false,
    isCommitFull: () => false,
    turnBytesMax: () => Number.POSITIVE_INFINITY,
    onApplied: () => {},
    onOutcome: () => {},
    onFault: options.onFault,
  });
  const watches: { readonly from: number; readonly key: string; readonly output: FakeOutput }[] =
    [];
  return { opened, loop, history, process, watches };
}

/** What requests and peers can learn at once. */
function stateOf({ opened: { store, lessor }, history }: Life) {
  const { kvs, count } = store.range(rangeOf(ALL_KEYS)) as RawRangeResponse;
  const { index, epochs } = history.build();
  return {
    revision: store.currentRevision,
    compactRevision: store.compactRevision,
    kvs: recordsOf(kvs).map(plain),
    counts: [count, store.stat().keys],
    leases: LEASES.filter((id) => lessor.has(id)),
    history: { index, sums: epochs.map(({ sum, revision }) => [sum, revision]) },
  };
}

function leasedKeysOf({ opened }: Life): string[][] {
  return LEASES.map((id) => [...opened.lessor.iterateKeys(id)]);
}

function eventsOf({ responses }: FakeOutput) {
  const events = responses.flatMap((response) => response.events);
  const plainOf = (kv: mvccpb.KeyValue) => plain(mvccpb.KeyValue.encode(kv).finish());
  return events.map(({ type, kv, prevKv }) => ({
    type,
    ...plainOf(kv!),
    previous: prevKv?.modRevision,
  }));
}

/** A response with its records decoded. */
function simplify(response: RawResponse): unknown {
  if (response.kind === "txn") return { ...response, responses: response.responses.map(simplify) };
  const none = { kvs: undefined, prevKvs: [], prevKv: undefined, done: undefined };
  const { kvs, prevKvs, prevKv, done, ...rest } = { ...none, ...response };
  return {
    ...rest,
    records: [...recordsOf(kvs), ...prevKvs, ...(prevKv ? [prevKv] : [])].map(plain),
  };
}

class Run {
  readonly #random: RandomRequests;
  readonly #reached: Set<string>;
  readonly #clock = new SimulatedClock();
  readonly #whole: Machine;
  readonly #sliced: Machine;
  readonly #entries: Entry[] = [];
  /** By index. */
  readonly #states: ReturnType<typeof stateOf>[] = [];
  readonly #leasedKeys: string[][][] = [];
  /** By revision and compact revision. */
  readonly #hashes = new Map<string, number>();
  #events: ReturnType<typeof eventsOf> = [];
  /** Observers that take several turns. */
  #observers: Promise<unknown>[] = [];
  readonly #failures: unknown[] = [];

  constructor(seed: number, reached: Set<string>) {
    this.#random = new RandomRequests(createPrng(seed));
    this.#reached = reached;
    const clock = this.#clock;
    const machine = () => {
      const fs = new MemoryFileSystem({ seed, clock, latencyMsMax: 1 });
      return { clock, disk: new MemoryDisk(), fs, responses: [] };
    };
    [this.#whole, this.#sliced] = [machine(), machine()];
  }

  async all(): Promise<void> {
    restoreLimits();
    await this.#applyWhole();
    Object.assign(checkpointLimits, { sliceKeys: 5 });
    Object.assign(mvccLimits, {
      writeStepUnits: this.#random.pick([1, 2, 5]) * mvccLimits.rangeFetchUnits,
      writeSliceSteps: 1,
      wholeRevisionEventsMax: this.#random.pick([1, 100]),
      unpackedEventsMin: 1,
      packedDeletionsMax: 4,
    });
    while (!(await this.#live()));
    expect(this.#sliced.responses).toEqual(this.#whole.responses);
  }

  async #applyWhole(): Promise<void> {
    const life = await settled(this.#clock, start(this.#whole));
    const { store } = life.opened;
    const output = this.#watch(life, { key: "\0", from: 2 });
    for (let index = 0; index <= ENTRIES; index++) {
      if (index > 0) {
        this.#entries.push(this.#entryAt(index, store.currentRevision));
        life.loop.push(this.#entries.slice(-1));
      }
      expect(life.loop.appliedIndex).toBe(index);
      this.#states.push(stateOf(life));
      this.#leasedKeys.push(leasedKeysOf(life));
      await settled(this.#clock, store.compactionsDone());
      const { hash, hashRevision, compactRevision } = await settled(this.#clock, store.hashKv(0));
      this.#hashes.set(`${hashRevision} ${compactRevision}`, hash);
    }
    await this.#clock.run(1);
    this.#events = eventsOf(output);
    life.process.isOver = true;
  }

  #entryAt(index: number, revision: number): Entry {
    const [field, request] = this.#request(revision);
    const data = encodeProposal({ take: Buffer.alloc }, { high: 1, low: index }, field, request);
    // Some terms begin with a write, which restarts the history's sum.
    return { type: EntryType.Normal, term: 2 + Math.floor(index / 10), index, data };
  }

  #request(revision: number): [ProposalField, Uint8Array] {
    const random = this.#random;
    const { txn, deleteRange, leaseGrant, leaseRevoke, compaction } = ProposalField;
    const { TxnRequest, DeleteRangeRequest, LeaseGrantRequest, LeaseRevokeRequest } = etcdserverpb;
    const [draw, ID] = [random.below(100), random.pick(LEASES)];
    if (draw < 18) return [leaseGrant, LeaseGrantRequest.encode({ ID, TTL: 60 }).finish()];
    if (draw < 24) return [leaseRevoke, LeaseRevokeRequest.encode({ ID }).finish()];
    if (draw < 36) return [deleteRange, DeleteRangeRequest.encode(random.deleteRange()).finish()];
    if (draw < 66) return [txn, TxnRequest.encode(random.txn(revision)).finish()];
    if (draw < 71) {
      const request = { revision: revision - random.below(3), physical: false };
      return [compaction, etcdserverpb.CompactionRequest.encode(request).finish()];
    }
    const lease = random.pick([0n, ID]);
    const put = () => op.put({ ...putOf("", `${revision}`, { lease }), key: random.key() });
    return [txn, TxnRequest.encode(txnOf(Array.from({ length: 8 }, put))).finish()];
  }

  /** Starts the second member on what its disks hold. @returns whether it applied all entries */
  async #live(): Promise<boolean> {
    const life = await settled(this.#clock, start(this.#sliced));
    const { loop, opened } = life;
    this.#look(life);
    loop.push(this.#entries);
    while (loop.appliedIndex < ENTRIES) {
      this.#look(life);
      const isPaused = opened.store.writeEnded() !== undefined;
      const action = this.#act(life);
      if (isPaused && action !== undefined) this.#reached.add(action);
      if (action === "kill" || action === "stop") {
        if (action === "stop") await this.#stop(life);
        life.process.isOver = true;
        this.#observers = [];
        this.#sliced.fs = this.#sliced.fs.crash(this.#random.pick(["drop", "keep"]));
        this.#sliced.disk.crash();
        return false;
      }
      await this.#clock.run(1);
    }
    await this.#stop(life);
    return true;
  }

  #look(life: Life): void {
    const { store } = life.opened;
    const state = this.#states[life.loop.appliedIndex]!;
    expect(stateOf(life)).toEqual(state);
    for (let i = 0; i < 3; i++) {
      const bytes = this.#random.key();
      const into = { bytes, start: 0, end: 0 };
      const isFound = store.readLatest({ bytes, start: 0, end: bytes.length }, into);
      const kv = isFound ? plain(into.bytes.subarray(into.start, into.end)) : undefined;
      expect(kv).toEqual(state.kvs.find(({ key }) => key === bytes.toString("latin1")));
    }
    const lookAtLeases = async (): Promise<void> => {
      while (store.writeEnded() !== undefined) await store.writeEnded();
      expect(leasedKeysOf(life)).toEqual(this.#leasedKeys[life.loop.appliedIndex]);
    };
    this.#observe(lookAtLeases());
  }

  #act(life: Life): string | undefined {
    const { store, buffered } = life.opened;
    const random = this.#random;
    const draw = random.below(200);
    if (draw < 4) return "kill";
    if (draw < 8) return "stop";
    if (draw < 11) store.releaseCaches();
    else if (draw < 21) return this.#observe(this.#checkHash(life), "hash");
    else if (draw < 31) return this.#observe(this.#checkSnapshot(life), "snapshot");
    else if (draw < 36) return this.#observe(scrubStore(buffered, UNPACED), "scrub");
    else if (draw < 50) {
      const key = random.chance(30) ? "\0" : random.key().toString("latin1");
      const from = Math.max(store.compactRevision + 1, store.currentRevision + 2 - random.below(4));
      this.#watch(life, { key, from });
      return "watch";
    }
    return undefined;
  }

  #observe(observer: Promise<unknown>, name?: string): string | undefined {
    this.#observers.push(observer.catch((error: unknown) => this.#failures.push(error)));
    return name;
  }

  /** @param key "\0" stands for all keys */
  #watch({ opened, watches }: Life, { key, from }: { key: string; from: number }): FakeOutput {
    const output = new FakeOutput({ form: "single" });
    const options = { output, fragmentBytes: 2 ** 20, progressIntervalMs: 60_000 };
    const rangeEnd = key === "\0" ? key : "";
    const request = createRequest(key, { rangeEnd, startRevision: from, prevKv: true });
    opened.watchHub.openStream(options).create(request);
    watches.push({ from, key, output });
    return output;
  }

  async #checkHash({ opened }: Life): Promise<void> {
    // As in etcd, the hash of a store without keys depends on how far a compaction has come.
    while (opened.store.isCompacting) await opened.store.compactionsDone();
    const { hash, hashRevision, compactRevision } = await opened.store.hashKv(0);
    expect(hash).toBe(this.#hashes.get(`${hashRevision} ${compactRevision}`));
  }

  /** The view's newest revision is that of its applied index, and is whole. */
  async #checkSnapshot({ opened: { buffered } }: Life): Promise<void> {
    const view = await checkedView(buffered.sizes, () => buffered.view());
    const index = await readConsistentIndex(view);
    const { revision, compactRevision } = this.#states[readPosition(() => index).index]!;
    const mains: number[] = [];
    for await (const { keys } of view.scan("key"))
      mains.push(...keys.map((key) => revisionKeyMain(key)));
    await view.close();
    const kept = this.#events.filter(({ mod }) => mod > compactRevision && mod <= revision);
    expect(mains.filter((main) => main > compactRevision)).toEqual(kept.map(({ mod }) => mod));
  }

  async #stop(life: Life): Promise<void> {
    const { store, buffered, watchHub } = life.opened;
    life.loop.stop();
    this.#look(life);
    await settled(this.#clock, Promise.all(this.#observers));
    if (this.#failures.length > 0) throw this.#failures[0];
    await this.#clock.run(30);
    for (const { from, key, output } of life.watches) {
      const wanted = this.#events.filter(
        (event) =>
          event.mod >= from &&
          event.mod <= store.currentRevision &&
          (key === "\0" || key === event.key),
      );
      const seen = eventsOf(output);
      // A watcher that catches up after a compaction gets no old value at the compacted revision.
      for (const [i, event] of seen.entries()) {
        if (event.mod <= store.compactRevision) event.previous ??= wanted[i]?.previous;
      }
      const isCompacted = output.responses.at(-1)!.compactRevision > 0;
      expect(seen).toEqual(isCompacted ? wanted.slice(0, seen.length) : wanted);
    }
    watchHub.close();
    await settled(this.#clock, store.close());
    await settled(this.#clock, buffered.close());
  }
}
