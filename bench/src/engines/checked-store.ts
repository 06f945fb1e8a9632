import { type Engine, type FastBackend, type Op, packedOf, type ScanBatch } from "@kvorum/backends";
import { bigintToBytes, createPrng, equalBytes, utf8 } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../bench-error.js";
import { ValuePool } from "../load/value-pool.js";

export interface CheckedStoreOptions {
  readonly engine: Engine;
  readonly directory: string;
  readonly valueBytes: number;
  /** The fraction of a value that can't be compressed. */
  readonly entropy: number;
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
  /** The size of a key and its value. */
  readonly recordBytes: number;
  readonly #options: CheckedStoreOptions;
  readonly #prng = createPrng(1);
  readonly #values: readonly Buffer[];
  #backend: FastBackend;
  #appliedIndex = 0n;
  /** Revisions count from 0; those below this one are committed. */
  #revisions = 0;
  #compactedRevisions = 0;

  static async open(options: CheckedStoreOptions): Promise<CheckedStore> {
    return new CheckedStore(options, await options.engine.open({ directory: options.directory }));
  }

  private constructor(options: CheckedStoreOptions, backend: FastBackend) {
    const { valueBytes, entropy } = options;
    this.recordBytes = keyOf(0).length + valueBytes;
    this.#options = options;
    this.#backend = backend;
    const pool = new ValuePool({ valueBytes, entropy, prng: this.#prng });
    const length = Math.min(DISTINCT_VALUES_MAX, Math.ceil(DISTINCT_BYTES / this.recordBytes));
    this.#values = Array.from({ length }, (_, number) => {
      const value = Buffer.allocUnsafe(valueBytes);
      pool.write(value, 0);
      // Even without entropy, a neighbour's value must not pass for the right one.
      if (valueBytes >= 2) value.writeUInt16LE(number);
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

  /** Deletes three revisions in four, in commits within a member's bounds. */
  async compact(): Promise<{ readonly deleted: number }> {
    const { deletedBytesMax = Number.POSITIVE_INFINITY } = this.#backend.capabilities;
    const opsMax = Math.min(COMMIT_RECORDS_MAX, deletedBytesMax / this.recordBytes);
    let deleted = 0;
    while (this.#compactedRevisions < this.#revisions) {
      const ops: Op[] = [];
      while (this.#compactedRevisions < this.#revisions && ops.length < opsMax) {
        const revision = this.#compactedRevisions++;
        if (this.#isLive(revision)) continue;
        ops.push({ bucket: "key", key: keyOf(revision), value: undefined });
      }
      const bytes = ops.length * this.recordBytes;
      deleted += ops.length;
      await this.#commit(ops);
      const leftBytes = (this.#revisions - deleted) * this.recordBytes;
      this.#backend.noteDeleted?.({ bytes, leftBytes });
    }
    return { deleted };
  }

  /** Gets `count` random revisions below `end`. */
  readRandom(count: number, end = this.#revisions): number {
    const revisions = Array.from({ length: count }, () => this.#prng.below(end));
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

  /** Opens the store again, after its backend was closed. */
  async reopen(): Promise<number> {
    const startMs = nodeClock.nowMs();
    this.#backend = await this.#options.engine.open({ directory: this.#options.directory });
    const tookMs = nodeClock.nowMs() - startMs;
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

  /** A compaction keeps one revision in four, scattered by a multiplicative hash. */
  #isLive(revision: number): boolean {
    return revision >= this.#compactedRevisions || Math.imul(revision, 0x9e3779b1) >>> 30 === 0;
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
