import {
  type Engine,
  type EngineCounters,
  type FastBackend,
  type Op,
  packedOf,
  type ScanBatch,
} from "@kvorum/backends";
import { bigintToBytes, createPrng, equalBytes, type Prng, utf8 } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../bench-error.ts";
import { directoryBytes, processUsage, usedBetween } from "../compare/usage/process-usage.ts";
import { type Picker, pickerOf } from "../load/distributions.ts";
import { KeySpace } from "../load/key-space.ts";
import { ValuePool } from "../load/value-pool.ts";
import type { EngineLoad } from "./step.ts";

export interface CheckedStoreOptions extends EngineLoad {
  readonly engine: Engine;
  readonly directory: string;
}

/**
 * A member's full commit. Source: `mvccLimits`, whose package would take a round's process longer to
 * import than most steps take.
 */
export const COMMIT_RECORDS_MAX = 10_000;
export const COMMIT_BYTES_MAX = 4 * 2 ** 20;

/** Values repeat after this many bytes, more than an engine compresses at once. */
const DISTINCT_BYTES = 8 * 2 ** 20;
const DISTINCT_VALUES_MAX = 32_768;
/** A scan's batches are held until its time is taken, so a large store is scanned in ranges. */
const SCAN_RANGE_BYTES = 64 * 2 ** 20;
const APPLIED_INDEX_KEY = utf8("consistent_index");

/**
 * An engine's store, used as a member uses it: one record for each revision, and the applied index
 * in every commit. It knows what the store must hold, and compares every result with that. Methods
 * that return a number return the milliseconds spent in the engine, without the checks.
 * @throws BenchError "CHECK" for a wrong result; whatever the engine throws
 */
export class CheckedStore {
  /** The mean size of a record: its revision, and a user's key and value. */
  readonly recordBytes: number;
  readonly #options: CheckedStoreOptions;
  readonly #prng: Prng;
  readonly #pick: Picker;
  readonly #values: readonly Buffer[];
  /** `meterWrites` since the store was created. */
  readonly writeAmplification: () => number | undefined;
  #backend: FastBackend;
  #appliedIndex = 0n;
  /** Revisions count from 0; those below this one are committed. */
  #revisions = 0;
  /** Has a 1 for each revision that was deleted. It covers those up to the last deletion. */
  #deleted = new Uint8Array(0);
  #deletedCount = 0;
  /** What the engine reported last; undefined while the store is open. */
  #closedBytes: number | undefined;
  #closedCounters: EngineCounters = {};

  static async open(options: CheckedStoreOptions): Promise<CheckedStore> {
    return new CheckedStore(options, await options.engine.open({ directory: options.directory }));
  }

  private constructor(options: CheckedStoreOptions, backend: FastBackend) {
    const { keyCount, keyBytes, valueBytes } = options;
    this.recordBytes = keyOf(0).length + keyBytes + valueBytes;
    this.#prng = createPrng(options.seed);
    this.#pick = pickerOf(options.distribution, keyCount);
    this.#options = options;
    this.#backend = backend;
    this.writeAmplification = this.meterWrites();
    const pool = new ValuePool({ ...options, prng: this.#prng });
    const keys = new KeySpace({ count: keyCount, keyBytes });
    const length = Math.min(DISTINCT_VALUES_MAX, Math.ceil(DISTINCT_BYTES / this.recordBytes));
    this.#values = Array.from({ length }, (_, number) => {
      const value = Buffer.allocUnsafe(keyBytes + pool.bytesOf(number));
      // Even without entropy, the key keeps a neighbour's value from passing for the right one.
      pool.write(value, keys.write(value, 0, number), value.length - keyBytes);
      return value;
    });
  }

  get backend(): FastBackend {
    return this.#backend;
  }

  /** The number of records that were committed, including those deleted since. */
  get revisions(): number {
    return this.#revisions;
  }

  /** Commits the next `count` revisions. Commits must not overlap. */
  async append(count: number): Promise<number> {
    const ops: Op[] = [];
    for (let revision = this.#revisions; ops.length < count; revision++) {
      ops.push({ bucket: "key", key: keyOf(revision), value: this.#valueOf(revision) });
    }
    const tookMs = await this.#commit(ops);
    this.#revisions += count;
    this.#checkGet(this.#revisions - 1, this.#backend.get("key", keyOf(this.#revisions - 1)));
    return tookMs;
  }

  /** Appends `count` revisions in commits of `each`; returns the milliseconds of each commit. */
  async fill(count: number, each: number): Promise<number[]> {
    const times: number[] = [];
    for (let left = count; left > 0; left -= each)
      times.push(await this.append(Math.min(each, left)));
    return times;
  }

  /**
   * Deletes as a compaction does, in commits within a member's bounds; returns their milliseconds.
   * @param revisions live ones, in ascending order
   */
  async remove(revisions: Uint32Array): Promise<number[]> {
    const { deletedBytesMax = Number.POSITIVE_INFINITY } = this.#backend.capabilities;
    const opsMax = Math.ceil(Math.min(COMMIT_RECORDS_MAX, deletedBytesMax / this.recordBytes));
    if (this.#deleted.length < this.#revisions) {
      const larger = new Uint8Array(2 * this.#revisions);
      larger.set(this.#deleted);
      this.#deleted = larger;
    }
    const times: number[] = [];
    for (let from = 0; from < revisions.length; from += opsMax) {
      const ops: Op[] = [];
      for (const revision of revisions.subarray(from, from + opsMax)) {
        this.#deleted[revision] = 1;
        ops.push({ bucket: "key", key: keyOf(revision), value: undefined });
      }
      const bytes = ops.length * this.recordBytes;
      this.#deletedCount += ops.length;
      times.push(await this.#commit(ops));
      const leftBytes = (this.#revisions - this.#deletedCount) * this.recordBytes;
      this.#backend.noteDeleted?.({ bytes, leftBytes });
    }
    return times;
  }

  /**
   * Gets revisions as a member does those that arrive together, after one prefetch of them all.
   * Returns the milliseconds until each one was read.
   */
  async readTogether(revisions: readonly number[]): Promise<number[]> {
    const keys = revisions.map(keyOf);
    const startMs = nodeClock.nowMs();
    // A member asks `isCold` first, but an engine may deny that for a store that fits into memory.
    await this.#backend.readAhead?.(keys, { waits: true });
    const found = keys.map((key) => [this.#backend.get("key", key), nodeClock.nowMs()] as const);
    for (const [i, [value]] of found.entries()) this.#checkGet(revisions[i]!, value);
    return found.map(([, endMs]) => endMs - startMs);
  }

  /** Gets `count` revisions below `end`, chosen by the load's distribution. */
  readRandom(count: number, end = this.#revisions): number {
    const revisions = Array.from({ length: count }, () => this.#pick(this.#prng, end, 1));
    const keys = revisions.map(keyOf);
    const startMs = nodeClock.nowMs();
    const values = keys.map((key) => this.#backend.get("key", key));
    const tookMs = nodeClock.nowMs() - startMs;
    for (let i = 0; i < count; i++) this.#checkGet(revisions[i]!, values[i]);
    return tookMs;
  }

  /** Scans the revisions below `end`; the time includes opening and closing the view. */
  async scan(end = this.#revisions): Promise<number> {
    const step = Math.ceil(SCAN_RANGE_BYTES / this.recordBytes);
    let tookMs = 0;
    for (let from = 0; from < end; from += step) {
      const to = Math.min(from + step, end);
      const range = { start: keyOf(from), end: to === this.#revisions ? undefined : keyOf(to) };
      const batches: ScanBatch[] = [];
      const startMs = nodeClock.nowMs();
      const view = await this.#backend.view();
      for await (const batch of view.scan("key", range)) batches.push(batch);
      await view.close();
      tookMs += nodeClock.nowMs() - startMs;
      this.#checkScan(batches, { from, to });
    }
    return tookMs;
  }

  /** The size of the directory, or what the engine reports, which may keep its data elsewhere. */
  diskBytes(): number {
    const reported = this.#closedBytes ?? this.#backend.stat().sizeBytes;
    return Math.max(reported, directoryBytes(this.#options.directory));
  }

  /** The engine's own counters; their sums go on when the store is closed and opened again. */
  counters(): EngineCounters {
    if (this.#closedBytes !== undefined) return this.#closedCounters;
    const sums = Object.entries(this.#backend.counters?.() ?? {}).map(([name, value]) => [
      name,
      name.endsWith("_total") ? value + (this.#closedCounters[name] ?? 0) : value,
    ]);
    return Object.fromEntries(sums);
  }

  /** Returns a function that gives the bytes sent to the disk for each byte appended from now on. */
  meterWrites(): () => number | undefined {
    const [before, from] = [processUsage(process.pid), this.#revisions];
    return () => {
      const { writtenBytes = 0 } = usedBetween(before, processUsage(process.pid));
      const perRecord = writtenBytes / (this.#revisions - from);
      // A count below the incompressible size means that writes bypassed this process's counters.
      const isSeen = perRecord >= Math.max(1, this.#options.entropy * this.#options.valueBytes);
      return isSeen ? perRecord / this.recordBytes : undefined;
    };
  }

  /** It also waits for the removal of replaced files. Idempotent. */
  async close(): Promise<number> {
    this.#closedCounters = this.counters();
    this.#closedBytes ??= this.#backend.stat().sizeBytes;
    const startMs = nodeClock.nowMs();
    await this.#backend.close();
    return nodeClock.nowMs() - startMs;
  }

  /** Opens the store again, after it was closed. */
  async reopen(): Promise<number> {
    const startMs = nodeClock.nowMs();
    this.#backend = await this.#options.engine.open({ directory: this.#options.directory });
    const tookMs = nodeClock.nowMs() - startMs;
    this.#closedBytes = undefined;
    this.#checkAppliedIndex();
    return tookMs;
  }

  async #commit(ops: Op[]): Promise<number> {
    const value = bigintToBytes(++this.#appliedIndex);
    ops.push({ bucket: "meta", key: APPLIED_INDEX_KEY, value });
    const startMs = nodeClock.nowMs();
    await this.#backend.commit(ops);
    const tookMs = nodeClock.nowMs() - startMs;
    this.#checkAppliedIndex();
    return tookMs;
  }

  #checkAppliedIndex(): void {
    const found = this.#backend.get("meta", APPLIED_INDEX_KEY);
    if (found !== undefined && equalBytes(found, bigintToBytes(this.#appliedIndex))) return;
    const what = found === undefined ? "nothing" : "a wrong value";
    throw new BenchError("CHECK", `get returned ${what} for a key of the last commit`);
  }

  /** It compares in place, since an object for each record would cost more than the scan did. */
  #checkScan(batches: readonly ScanBatch[], { from, to }: { from: number; to: number }): void {
    const key = keyOf(from);
    let revision = this.#nextLive(from);
    for (const batch of batches) {
      const { count, bytes, bounds, recycle } = packedOf(batch);
      for (let at = 0; at < 3 * count; at += 3) {
        key.writeUInt32BE(revision, MAIN_LOW_OFFSET);
        if (revision >= to || key.compare(bytes, bounds[at], bounds[at + 1]) !== 0) {
          const found = hex(bytes.subarray(bounds[at], bounds[at + 1]));
          const expected = revision < to ? hex(key) : "the end of the range";
          throw new BenchError("CHECK", `scan returned the key ${found} instead of ${expected}`);
        }
        if (this.#valueOf(revision).compare(bytes, bounds[at + 1], bounds[at + 2]) !== 0) {
          throw wrongResult("scan returned a wrong value", revision);
        }
        revision = this.#nextLive(revision + 1);
      }
      recycle?.();
    }
    if (revision < to) throw wrongResult("scan returned nothing", revision);
  }

  #checkGet(revision: number, found: Uint8Array | undefined): void {
    if (!this.#isLive(revision)) {
      if (found !== undefined) throw wrongResult("get returned a deleted value", revision);
    } else if (found === undefined) {
      throw wrongResult("get returned nothing", revision);
    } else if (!equalBytes(found, this.#valueOf(revision))) {
      throw wrongResult("get returned a wrong value", revision);
    }
  }

  #isLive(revision: number): boolean {
    return this.#deleted[revision] !== 1;
  }

  #nextLive(from: number): number {
    let revision = from;
    while (!this.#isLive(revision)) revision++;
    return revision;
  }

  #valueOf(revision: number): Buffer {
    return this.#values[revision % this.#values.length]!;
  }
}

/** A revision's key: main revision (8, big-endian) | "_" | sub revision (8). */
const FIRST_KEY = utf8("\0\0\0\0\0\0\0\0_\0\0\0\0\0\0\0\0");
const MAIN_LOW_OFFSET = 4;

function keyOf(revision: number): Buffer {
  const key = Buffer.from(FIRST_KEY);
  key.writeUInt32BE(revision, MAIN_LOW_OFFSET);
  return key;
}

function wrongResult(what: string, revision: number): BenchError {
  return new BenchError("CHECK", `${what} for the key ${hex(keyOf(revision))}`);
}

function hex(key: Uint8Array): string {
  return Buffer.from(key).toString("hex", 0, 32);
}
