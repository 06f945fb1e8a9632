import { writeFileSync } from "node:fs";
import { zstdDecompressSync } from "node:zlib";
import { isSeedGiven, scaled, testSeeds } from "@kvorum/base/testing";
import { mvccLimits } from "@kvorum/mvcc";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { codecOf } from "../../../packages/backends/src/snapshot/recordstream/codings.ts";
import { runSeed, type SeedOptions, sizeOf } from "./run-seed.ts";

/** A change of the product changes what a seed does, so a rare path may take more seeds. */
const SEARCHED_SEEDS_MAX = 100;

export interface Suite extends Omit<SeedOptions, "trace"> {
  readonly name: string;
  /** Default: `runSeed`. */
  readonly run?: typeof runSeed;
  /** The number of seeds of the default run. */
  readonly seeds: number;
  /**
   * Seeds that reach the paths between them. The default run takes them first, which shortens its
   * search. If a change of the product has made them miss a path, the search goes on with the others.
   */
  readonly preferredSeeds?: readonly number[];
  /** What the default run must reach; otherwise it would pass without testing these. */
  readonly paths: readonly string[];
  /** For each size, the first seed that reaches this path must replay exactly. */
  readonly replayed: { readonly path: string; readonly sizes: readonly number[] };
}

/**
 * Defines the tests of a suite of seeds.
 *
 *   KVORUM_SEED=7                        replays that run exactly
 *   KVORUM_SEED=7 KVORUM_TRACE=trace.txt also writes every message, log line and request there
 *   KVORUM_SEED=1000 KVORUM_SEEDS=2000   runs that many seeds, and prints the paths they reached
 */
export function describeSeeds(suite: Suite): void {
  const isDefaultRun = !isSeedGiven() && !process.env.KVORUM_SEEDS;
  const seeds = isDefaultRun
    ? orderOf(suite).slice(0, scaled(suite.seeds))
    : testSeeds(suite.seeds, { fixed: 1 });
  const runs = new Runs(suite);

  // Node's thread pool decompresses snapshots in real time, which no seed could replay.
  beforeAll(() => {
    const spy = vi.spyOn(codecOf("zstd")!, "decompress");
    spy.mockImplementation(async (payload) => zstdDecompressSync(payload));
    return () => spy.mockRestore();
  });

  // Each transaction then takes several turns, as one with a million keys does.
  beforeAll(() => {
    const { writeStepUnits, writeSliceSteps, rangeFetchUnits } = mvccLimits;
    Object.assign(mvccLimits, { writeStepUnits: rangeFetchUnits, writeSliceSteps: 1 });
    return () => void Object.assign(mvccLimits, { writeStepUnits, writeSliceSteps });
  });

  afterAll(() => {
    if (!isDefaultRun) console.log(runs.totals());
  });

  describe(suite.name, { retry: 0, timeout: 300_000 }, () => {
    test.each(seeds)("stays consistent and recovers (KVORUM_SEED=%i)", (seed) => runs.check(seed));

    if (!isDefaultRun) return;

    test.each(suite.paths)("reaches: %s", async (path) => {
      await runs.seedReaching(path);
    });

    test.each(suite.replayed.sizes)("of %i members replays a seed exactly", async (size) => {
      const { path } = suite.replayed;
      const seed = await runs.seedReaching(path, (each) => sizeOf(each, suite) === size);
      const [first, second]: [string[], string[]] = [[], []];
      const { run = runSeed } = suite;
      await run(seed, { ...suite, trace: first });
      await run(seed, { ...suite, trace: second });
      expect(first.some((line) => line.endsWith(`reached ${path}`))).toBe(true);
      const at = first.findIndex((line, i) => line !== second[i]);
      expect(second[at], `line ${at} of the trace`).toBe(first[at]);
      expect(second.length).toBe(first.length);
    });
  });
}

/** The seeds in the order in which the default run takes them. */
function orderOf({ seeds, preferredSeeds = [] }: Suite): number[] {
  const length = Math.max(scaled(seeds), SEARCHED_SEEDS_MAX);
  return [...new Set([...preferredSeeds, ...Array.from({ length }, (_, i) => i + 1)])];
}

/** The seeds that have passed, and what they have reached. */
class Runs {
  readonly #suite: Suite;
  readonly #reachedBySeed = new Map<number, Map<string, number>>();

  constructor(suite: Suite) {
    this.#suite = suite;
  }

  async check(seed: number): Promise<void> {
    const { KVORUM_TRACE } = process.env;
    const trace = KVORUM_TRACE === undefined ? undefined : [];
    try {
      const { run = runSeed } = this.#suite;
      this.#reachedBySeed.set(seed, await run(seed, { ...this.#suite, trace }));
    } finally {
      if (trace !== undefined) writeFileSync(KVORUM_TRACE!, trace.join("\n"));
    }
  }

  /** The first seed that reaches the path and is wanted. Seeds that have not run yet are checked. */
  async seedReaching(path: string, isWanted = (_: number) => true): Promise<number> {
    for (const seed of orderOf(this.#suite).slice(0, SEARCHED_SEEDS_MAX)) {
      if (!isWanted(seed)) continue;
      if (!this.#reachedBySeed.has(seed)) {
        await this.check(seed).catch((cause) => {
          throw new Error(`KVORUM_SEED=${seed} fails`, { cause });
        });
      }
      if (this.#reachedBySeed.get(seed)!.has(path)) return seed;
    }
    throw new Error(`none of ${SEARCHED_SEEDS_MAX} seeds reaches "${path}"`);
  }

  totals(): Record<string, number> {
    const sums = new Map<string, number>();
    for (const reached of this.#reachedBySeed.values()) {
      for (const [path, times] of reached) sums.set(path, (sums.get(path) ?? 0) + times);
    }
    return Object.fromEntries([...sums].sort());
  }
}
