import type { RawRangeResponse } from "@kvorum/api";
import { BUCKETS, createMemoryEngine, MemoryDisk } from "@kvorum/backends";
import {
  bigintToBytes,
  type CrashMode,
  createPrng,
  MemoryFileSystem,
  type Prng,
  removeIfPresent,
  SimulatedClock,
} from "@kvorum/base";
import { isSeedGiven, testSeeds } from "@kvorum/base/testing";
import { afterEach, expect, test, vi } from "vitest";
import { BufferedBackend } from "../../buffer/buffered-backend.ts";
import { checkedView } from "../../check/size-check.ts";
import { isLoss } from "../../error.ts";
import { limits as storeLimits } from "../../limits.ts";
import { Store } from "../../store.ts";
import { FakeLeases, putPosition } from "../../testing/open-store.ts";
import { RandomRequests } from "../../testing/random-requests.ts";
import { recordsOf } from "../../testing/records-of.ts";
import { plain, rangeOf } from "../../testing/requests.ts";
import { copyOf, mortal, settled } from "../../testing/simulated-process.ts";
import { ArrivingIndex } from "./arriving-index.ts";
import { TOMBSTONES_ENDING } from "./checkpoint-location.ts";
import { limits } from "./limits.ts";

const RUNS = 8;
const LIVES = 6;
const STEPS = 120;
const MODES: readonly CrashMode[] = ["drop", "tear", "keep"];
const ENGINE_MS_MAX = 3;
const LEASES = [1n, -2n];
const PATH = "/member/checkpoint-db";

/** One life of a process; its clock stops when it ends. */
interface Life {
  readonly store: Store;
  readonly buffered: BufferedBackend;
  readonly leases: FakeLeases;
  readonly usedCheckpoint: boolean;
  end(): void;
}

afterEach(() => void vi.restoreAllMocks());

/**
 * A store with checkpoints at any moment, on a simulated disk, crashed at any operation. After each
 * start it must equal one that read everything. KVORUM_SEED repeats a run, KVORUM_SEEDS makes more.
 */
test("a start from a checkpoint equals one that reads the whole store", async () => {
  let used = 0;
  for (const seed of testSeeds(RUNS)) {
    try {
      used += await new Run(seed).all();
    } catch (error) {
      throw new Error(`KVORUM_SEED=${seed}`, { cause: error });
    }
  }
  if (!isSeedGiven()) expect(used).toBeGreaterThan(0);
});

class Run {
  readonly #prng: Prng;
  readonly #random: RandomRequests;
  readonly #clock = new SimulatedClock();
  readonly #disk = new MemoryDisk();
  readonly #losses: unknown[] = [];
  #fs: MemoryFileSystem;

  constructor(seed: number) {
    this.#prng = createPrng(seed);
    this.#random = new RandomRequests(this.#prng);
    this.#fs = new MemoryFileSystem({ seed, clock: this.#clock, latencyMsMax: 2 });
  }

  /** @returns how many starts used a checkpoint */
  async all(): Promise<number> {
    await this.#settled(this.#fs.makeDirectory("/member"));
    await this.#settled(this.#fs.syncDirectory("/"));
    // So that the few keys here take several slices, frames and blocks, as those of a large store do.
    if (this.#prng.below(2) === 0) {
      vi.spyOn(limits, "sliceKeys", "get").mockReturnValue(2 as never);
      vi.spyOn(limits, "frameBytes", "get").mockReturnValue(20);
      vi.spyOn(storeLimits, "restoreBlockRecords", "get").mockReturnValue(3);
    } else vi.restoreAllMocks();
    let used = 0;
    for (let life = 0; life < LIVES; life++) {
      const copy = await this.#settled(copyOf(this.#disk));
      if (this.#prng.below(4) === 0) await this.#settled(this.#indexAsReceived());
      // A release that knows nothing of checkpoints may have run in between.
      const opened = await this.#settled(this.#open(this.#disk, this.#prng.below(6) > 0));
      await this.#settled(scanChecked(opened));
      const whole = await this.#settled(this.#open(copy, false));
      used += Number(opened.usedCheckpoint);
      // The comparison waits for a resumed compaction, which some lives interrupt again.
      if (this.#prng.below(5) > 0)
        expect(await this.#contentOf(opened)).toEqual(await this.#contentOf(whole));
      whole.end();
      await this.#live(opened);
    }
    expect(this.#losses).toEqual([]);
    return used;
  }

  /** As if the store came from a leader, who may be amid a compaction. */
  async #indexAsReceived(): Promise<void> {
    const backend = await createMemoryEngine({ disk: this.#disk }).open({ directory: "/db" });
    const view = await backend.view();
    const index = new ArrivingIndex();
    for (const bucket of BUCKETS) {
      for await (const batch of view.scan(bucket)) index.add(bucket, batch);
    }
    await view.close();
    await backend.close();
    index.add("lease", { keys: LEASES.map(bigintToBytes), values: [] });
    await removeIfPresent(this.#fs, PATH + TOMBSTONES_ENDING);
    await index.write({ fs: this.#fs, path: PATH }, 0);
  }

  async #live({ store, buffered, end }: Life): Promise<void> {
    const steps = this.#prng.below(STEPS);
    for (let step = 0; step < steps; step++) {
      this.#write(store);
      if (this.#prng.below(25) === 0) this.#compact(store);
      if (this.#prng.below(200) === 0) store.bumpRevision(1e9).done.catch(() => {});
      if (this.#prng.below(200) === 0)
        store.jumpTo(store.currentRevision + 3e12).done.catch(() => {});
      if (this.#prng.below(3) === 0) await this.#clock.run(this.#prng.below(12));
      if (this.#prng.below(40) === 0) await this.#settled(scanChecked({ buffered }));
      if (this.#prng.below(60) === 0) {
        const operation = this.#random.pick(["write", "sync", "rename", "syncDirectory"] as const);
        this.#fs.inject({ operation, code: "EIO" });
      }
    }
    if (this.#prng.below(5) === 0) {
      await this.#settled(store.close());
      await this.#settled(buffered.close());
    }
    end();
    this.#fs = this.#fs.crash(this.#random.pick(MODES));
    this.#disk.crash();
  }

  #write(store: Store): void {
    const random = this.#random;
    try {
      const kind = random.below(10);
      if (kind < 4) store.put({ ...random.put(), ignoreLease: false });
      else if (kind < 7) store.deleteRange(random.deleteRange());
      else store.txn(random.txn(store.currentRevision));
    } catch {
      // Refused: nothing has changed.
    }
  }

  #compact(store: Store): void {
    const { compactRevision, currentRevision } = store;
    const from = Math.max(compactRevision, 0) + 1;
    if (from > currentRevision) return;
    const revision = from + this.#prng.below(currentRevision - from + 1);
    store.compact(revision).done.catch(() => {});
  }

  async #open(disk: MemoryDisk, hasCheckpoints: boolean): Promise<Life> {
    const process = { isOver: false };
    const clock = mortal(this.#clock, process);
    const engine = createMemoryEngine({
      disk,
      schedule: (apply) => void clock.after(ENGINE_MS_MAX, apply),
      pause: () => Promise.resolve(),
    });
    const backend = await engine.open({ directory: "/db" });
    const buffered = new BufferedBackend({
      backend,
      clock,
      commitIntervalMs: this.#random.pick([5, 100]),
      commitOpsMax: 20,
      beforeCommit: putPosition,
      onFault: (error) => {
        if (!process.isOver) throw error;
      },
    });
    const leases = new FakeLeases();
    for (const lease of LEASES) leases.grant(lease);
    const place = {
      fs: this.#fs,
      path: PATH,
      onCorruption: (error: unknown) => void (isLoss(error) && this.#losses.push(error)),
    };
    // Appendices grow long in some lives, are taken over by new checkpoints in others, or stay away.
    const often = {
      sinceBytesMin: this.#random.pick([1, 1, 1_500]),
      checkIntervalMs: 3,
      deltaSinceBytesMin: 1,
      deltaRecordBytesMin: this.#random.pick([0, 0, 0, 1_000]),
    };
    let usedCheckpoint = false;
    const store = await Store.open({
      backend: buffered,
      clock,
      leases,
      compactionBatchLimit: 5,
      compactionSleepMs: 1,
      ...(hasCheckpoints && { checkpoints: { ...place, ...often } }),
      log: (_, fields) => {
        if ("checkpoint-rev" in fields) usedCheckpoint = true;
      },
    });
    const end = () => {
      process.isOver = true;
    };
    return { store, buffered, leases, usedCheckpoint, end };
  }

  /** All that can be asked of it, once compactions that were cut short are done. */
  async #contentOf({ store, buffered, leases }: Life): Promise<unknown> {
    await this.#settled(store.compactionsDone());
    const { currentRevision, compactRevision } = store;
    const seen: unknown[] = [];
    for (let revision = Math.max(1, compactRevision); revision <= currentRevision; revision++) {
      const request = rangeOf({ key: "\0", rangeEnd: "\0" }, { revision });
      // So few keys are read at once.
      seen.push(recordsOf((store.range(request) as RawRangeResponse).kvs).map(plain));
    }
    for (const revision of [Math.max(1, compactRevision), currentRevision]) {
      seen.push((await this.#settled(store.hashKv(revision))).hash);
    }
    const records = await this.#settled(buffered.entries("key"));
    const sizes = buffered.sizes.heldSince(buffered.sizes.removed());
    const { keys } = store.stat();
    const stored = records.map(([key]) => Buffer.from(key).toString("hex"));
    return { currentRevision, compactRevision, keys, seen, stored, sizes, leases: leases.keys };
  }

  #settled<Value>(promise: Promise<Value>): Promise<Value> {
    return settled(this.#clock, promise);
  }
}

/** Rejects if a record is counted that the engine lacks. */
async function scanChecked({ buffered }: Pick<Life, "buffered">): Promise<void> {
  const view = await checkedView(buffered.sizes, () => buffered.view());
  for await (const _ of view.scan("key"));
  await view.close();
}
