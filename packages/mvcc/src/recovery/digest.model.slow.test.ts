import {
  type Backend,
  BUCKETS,
  type Bucket,
  createMemoryEngine,
  MemoryDisk,
  type Op,
  type View,
} from "@kvorum/backends";
import { CONSISTENT_INDEX_KEY, isConsistentIndex, StoreDigest } from "@kvorum/backends/digest";
import {
  bigintToBytes,
  createPrng,
  MemoryFileSystem,
  type Prng,
  removeIfPresent,
  SimulatedClock,
  utf8,
} from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { isSeedGiven, scaled, testSeed } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { BufferedBackend } from "../buffer/buffered-backend.ts";
import { checkStore, SMALL_BUCKETS, verifiedView } from "../check/digest-check.ts";
import { isLoss } from "../error.ts";
import { Store } from "../store.ts";
import { contentOf, ForgetfulEngine, nameOf } from "../testing/forgetful-engine.ts";
import { FakeLeases } from "../testing/open-store.ts";
import { RandomRequests } from "../testing/random-requests.ts";
import { copyOf, mortal, settled } from "../testing/simulated-process.ts";
import { INDEX_ENDING, TOMBSTONES_ENDING } from "./checkpoint/checkpoint-location.ts";
import { scrubStore } from "./scrub-store.ts";

const UNPACED = { clock: nodeClock, pauseFactor: () => 0, isStopped: () => false };

/** The runs of each kind. KVORUM_SEED repeats one. */
const RUNS = scaled(3);
const FIRST_SEED = testSeed();
const LIVES = 6;
const PATH = "/checkpoint-db";

/** The first four strike a commit, and the others a store that is stopped. */
const FAULTS = [
  "a put is forgotten",
  "a deletion is forgotten",
  "the write of consistent_index is forgotten",
  "a commit is forgotten",
  "a record vanishes",
  "an earlier state of a record returns",
  "a record vanishes and a deleted one returns",
] as const;
type Fault = (typeof FAULTS)[number];

test.each(FAULTS)("a damaged store is noticed when %s", async (fault) => {
  await runSeeds(fault, RUNS, ({ damaged }) => damaged > 0);
});

test("kills, earlier releases and checkpoints of other times raise no alarm", async () => {
  await runSeeds(undefined, 2 * RUNS, ({ resumed }) => resumed > 0);
});

/** Runs until `count` seeds have reached what the test is about. Later writes undo some faults. */
async function runSeeds(
  fault: Fault | undefined,
  count: number,
  hasReached: (run: Run) => boolean,
): Promise<void> {
  for (let seed = FIRST_SEED, reached = 0; reached < count; seed++) {
    expect(seed - FIRST_SEED, "seeds that were needed").toBeLessThan(20 * count);
    const run = new Run(seed, fault);
    await run.all().catch((cause: unknown) => {
      throw new Error(`KVORUM_SEED=${seed}`, { cause });
    });
    if (isSeedGiven()) return;
    if (hasReached(run)) reached++;
  }
}

interface Life {
  readonly store: Store;
  readonly buffered: BufferedBackend;
  readonly backend: Backend;
  kill(): void;
}

/** The lives of one store. Every other seed damages the revisions, and the rest a small bucket. */
class Run {
  /** Starts that found a damaged store, and starts from a checkpoint. */
  damaged = 0;
  resumed = 0;
  readonly #fault: Fault | undefined;
  readonly #bucket: Bucket;
  readonly #prng: Prng;
  readonly #random: RandomRequests;
  readonly #hasCheckpoints: boolean;
  readonly #clock = new SimulatedClock();
  readonly #engine = new ForgetfulEngine();
  readonly #alarms: unknown[] = [];
  #disk = new MemoryDisk();
  #fs: MemoryFileSystem;
  #index = 0;
  #hasStruck = false;
  #earlier: { readonly disk: MemoryDisk; readonly files: Map<string, Uint8Array> } | undefined;

  constructor(seed: number, fault: Fault | undefined) {
    this.#fault = fault;
    this.#bucket = seed % 2 === 0 ? "key" : SMALL_BUCKETS[(seed >> 1) % SMALL_BUCKETS.length]!;
    this.#prng = createPrng(seed);
    this.#random = new RandomRequests(this.#prng);
    this.#hasCheckpoints = this.#prng.below(4) > 0;
    this.#fs = new MemoryFileSystem({ seed, clock: this.#clock, latencyMsMax: 2 });
  }

  async all(): Promise<void> {
    for (let i = 0; i < LIVES; i++) {
      const life = await this.#settled(this.#start());
      if (life === undefined) return;
      await this.#live(life, { mayStrike: i > 0 });
      await this.#settled(this.#whileStopped({ mayStrike: i > 0 }));
    }
    (await this.#settled(this.#start()))?.kill();
  }

  /** @returns undefined if it has raised an alarm */
  async #start(): Promise<Life | undefined> {
    const damaged = await this.#withEngine((backend) => this.#checkStopped(backend));
    if (damaged.length > 0) this.damaged++;
    const { commits } = this.#engine;
    const life = await this.#open().catch((error: unknown) => {
      expect(error).toSatisfy(isLoss);
      this.#alarms.push(error);
      expect(this.#engine.commits, "commits of a refused start").toBe(commits);
      return undefined;
    });
    if (life !== undefined && this.#hasStruck) {
      await life.store.startCheckEnded();
      await life.store.compactionsDone();
      // A compaction that resumes may repeat a deletion that was forgotten.
      if (this.#alarms.length === 0) {
        expect(await this.#engine.damagedBuckets(life.backend), "served").toEqual([]);
      }
    }
    if (!this.#hasStruck) expect(this.#alarms, "false alarms").toEqual([]);
    if (this.#alarms.length === 0) return life;
    life?.kill();
    if (life === undefined) await expect(this.#open(), "the next start").rejects.toSatisfy(isLoss);
    return undefined;
  }

  /** The checks and exports of a stopped store must agree with the oracle. */
  async #checkStopped(backend: Backend): Promise<Bucket[]> {
    const damaged = await this.#engine.damagedBuckets(backend);
    const view = await backend.view();
    for (const check of [checkStore, exportAll]) {
      const error = await check(view).catch((thrown: unknown) => thrown);
      if (!this.#hasStruck) expect(error, "a false alarm").toBeUndefined();
      if (damaged.length === 0) continue;
      expect(error, `${check.name} of ${damaged}`).toSatisfy(isLoss);
      if (damaged.includes(this.#bucket) && !this.#fault!.includes("forgotten")) {
        expect(String(error)).toContain(`bucket "${this.#bucket}"`);
      }
    }
    await view.close();
    return damaged;
  }

  async #live(life: Life, { mayStrike }: { readonly mayStrike: boolean }): Promise<void> {
    const { store, buffered, backend } = life;
    // This is all that an earlier release does differently.
    if (!this.#hasStruck && this.#prng.below(6) === 0) buffered.digest = undefined;
    else if (mayStrike) this.#engine.forget = (ops) => this.#strikeCommit(backend, ops);
    const scrubs: unknown[] = [];
    const note = (error: unknown) => void (isLoss(error) && scrubs.push(error));
    for (let steps = this.#prng.below(100); steps > 0; steps--) {
      this.#write(life);
      if (this.#prng.below(3) === 0) await this.#clock.run(this.#prng.below(12));
      // These run beside writes and compactions.
      if (this.#prng.below(20) === 0) scrubStore(buffered, UNPACED).catch(note);
      if (this.#prng.below(40) === 0) store.hash().catch(note);
    }
    this.#engine.forget = undefined;
    if (!this.#hasStruck) expect(scrubs, "false alarms").toEqual([]);
    if (this.#prng.below(3) === 0 && this.#alarms.length === 0)
      await this.#settled(this.#scrub(life));
    life.kill();
    if (this.#hasStruck) this.#alarms.length = 0;
  }

  async #scrub({ store, buffered, backend }: Life): Promise<void> {
    await store.compactionsDone();
    if (this.#alarms.length > 0) return;
    await buffered.flush();
    const damaged = await this.#engine.damagedBuckets(backend);
    const error = await scrubStore(buffered, UNPACED).catch((thrown: unknown) => thrown);
    if (damaged.length > 0) expect(error, `a scrub of ${damaged}`).toSatisfy(isLoss);
    if (!this.#hasStruck) expect(error, "a false alarm").toBeUndefined();
  }

  #write({ store, buffered }: Life): void {
    const random = this.#random;
    const bucket =
      random.below(2) === 0 && this.#bucket !== "key" ? this.#bucket : random.pick(SMALL_BUCKETS);
    const key = utf8(`name${random.below(3)}`);
    const from = Math.max(store.compactRevision, 0) + 1;
    const kind = random.below(20);
    try {
      if (kind < 7) store.put({ ...random.put(), ignoreLease: false });
      else if (kind < 10) store.deleteRange(random.deleteRange());
      else if (kind < 13) store.txn(random.txn(store.currentRevision));
      else if (kind < 17) buffered.put(bucket, key, Buffer.alloc(random.below(2), random.below(3)));
      else if (kind < 19) buffered.delete(bucket, key);
      else
        store.compact(from + random.below(store.currentRevision - from + 2)).done.catch(() => {});
    } catch {
      // Refused, or the store has failed and told `onFault`.
    }
  }

  #strikeCommit(backend: Backend, ops: readonly Op[]): readonly Op[] {
    if (this.#hasStruck || !hasDigest(backend) || this.#prng.below(2) === 0) return ops;
    const isIndex = ({ bucket, key }: Op) => isConsistentIndex(bucket, key);
    const own = ops.filter((op) => op.bucket === this.#bucket && !isIndex(op));
    const oneOf = (some: readonly Op[]) => (some.length === 0 ? [] : [this.#random.pick(some)]);
    let forgotten: readonly Op[] = [];
    if (this.#fault === "a put is forgotten") forgotten = oneOf(own.filter(({ value }) => value));
    if (this.#fault === "a deletion is forgotten")
      forgotten = oneOf(own.filter(({ value }) => !value));
    if (this.#fault === "a commit is forgotten" && own.length > 0) forgotten = ops;
    if (this.#fault === "the write of consistent_index is forgotten") {
      forgotten = ops.filter(isIndex);
      // The next commit would make up for it, so the process ends before that.
      this.#engine.forget = () => [];
    }
    this.#hasStruck = forgotten.length > 0;
    return ops.filter((op) => !forgotten.includes(op));
  }

  async #whileStopped({ mayStrike }: { readonly mayStrike: boolean }): Promise<void> {
    if (!(await this.#withEngine(async (backend) => hasDigest(backend)))) return;
    if (this.#fault === undefined) await this.#mixTimes();
    else if (mayStrike && !this.#hasStruck)
      await this.#withEngine((each) => this.#strikeStore(each));
  }

  async #strikeStore(backend: Backend): Promise<void> {
    const content = await contentOf(await backend.view());
    const isOwn = ({ bucket }: Op) => bucket === this.#bucket;
    const present = [...content.values()].filter(isOwn);
    const earlier = this.#engine.replaced.filter(isOwn);
    const deleted = earlier.filter((op) => !content.has(nameOf(op)));
    const vanished = present.map((op) => ({ ...op, value: undefined }));
    const choices: Partial<Record<Fault, Op[][]>> = {
      "a record vanishes": [vanished],
      "an earlier state of a record returns": [earlier],
      "a record vanishes and a deleted one returns": [vanished, deleted],
    };
    const chosen = choices[this.#fault!];
    if (chosen === undefined || chosen.some((ops) => ops.length === 0)) return;
    await backend.commit(chosen.map((ops) => this.#random.pick(ops)));
    this.#hasStruck = true;
  }

  /** Puts back the store or the checkpoint of an earlier stop. */
  async #mixTimes(): Promise<void> {
    const fs = this.#fs;
    const names = [PATH + INDEX_ENDING, PATH + TOMBSTONES_ENDING];
    const earlier = this.#earlier;
    const files = new Map<string, Uint8Array>();
    for (const name of names) if (await fs.stat(name)) files.set(name, await fs.readFile(name));
    this.#earlier = { disk: await copyOf(this.#disk), files };
    const kind = this.#prng.below(4);
    if (earlier === undefined || kind > 1) return;
    // What follows is another history, which must not meet this one's checkpoint.
    this.#earlier = undefined;
    if (kind === 0) this.#disk = earlier.disk;
    else {
      for (const name of names) await removeIfPresent(fs, name);
      for (const [name, bytes] of earlier.files) await fs.writeFile(name, bytes);
    }
  }

  async #open(): Promise<Life> {
    const process = { isOver: false };
    const clock = mortal(this.#clock, process);
    const disk = this.#disk;
    const schedule = (apply: () => void) => void clock.after(3, apply);
    const engine = createMemoryEngine({ disk, schedule, pause: () => Promise.resolve() });
    const backend = this.#engine.wrap(await engine.open({ directory: "/db" }));
    const alarm = (error: unknown) => void (process.isOver || this.#alarms.push(error));
    const buffered = new BufferedBackend({
      backend,
      clock,
      commitIntervalMs: this.#random.pick([5, 100]),
      commitOpsMax: 10,
      beforeCommit: (put) =>
        put("meta", CONSISTENT_INDEX_KEY, bigintToBytes(BigInt(++this.#index))),
      onFault: alarm,
    });
    const leases = new FakeLeases();
    for (const lease of [1n, -2n]) leases.grant(lease);
    const checkpoints = {
      fs: this.#fs,
      path: PATH,
      onCorruption: alarm,
      sinceBytesMin: this.#random.pick([1, 1_500]),
      checkIntervalMs: 3,
      deltaSinceBytesMin: 1,
      deltaRecordBytesMin: this.#random.pick([0, 1_000]),
    };
    const store = await Store.open({
      backend: buffered,
      clock,
      leases,
      compactionBatchLimit: 3,
      compactionSleepMs: 4,
      ...(this.#hasCheckpoints && { checkpoints }),
      log: (_, fields) => void ("checkpoint-rev" in fields && this.resumed++),
    }).catch(async (error: unknown) => {
      await buffered.close({ commits: false });
      throw error;
    });
    const kill = () => {
      process.isOver = true;
      this.#fs = this.#fs.crash(this.#random.pick(["drop", "tear", "keep"]));
      disk.crash();
    };
    return { store, buffered, backend, kill };
  }

  async #withEngine<Result>(work: (backend: Backend) => Promise<Result>): Promise<Result> {
    const engine = createMemoryEngine({ disk: this.#disk, pause: () => Promise.resolve() });
    const backend = await engine.open({ directory: "/db" });
    return work(backend).finally(() => backend.close());
  }

  #settled<Value>(promise: Promise<Value>): Promise<Value> {
    return settled(this.#clock, promise);
  }
}

function hasDigest(backend: Backend): boolean {
  return StoreDigest.decode(backend.get("meta", CONSISTENT_INDEX_KEY)) !== undefined;
}

async function exportAll(view: View): Promise<void> {
  const verified = verifiedView(view);
  for (const bucket of BUCKETS) for await (const _ of verified.scan(bucket));
}
