import { writeFileSync } from "node:fs";
import { brotliDecompressSync } from "node:zlib";
import { afterAll, beforeAll, describe, expect, test, vi } from "vitest";
import { codecOf } from "../../packages/backends/src/recordstream/codings.js";
import { runSeed, sizeOf } from "./cluster/run-seed.js";

/**
 * Three and five whole members in one process, on a simulated clock, disks and network, under
 * crashes, partitions, lost and repeated messages and membership changes. Requests must be
 * linearizable, watches complete and in agreement, and the members' hashes equal in the end.
 *
 *   KVORUM_SEED=7                        replays that run exactly
 *   KVORUM_SEED=7 KVORUM_TRACE=trace.txt also writes every message, log line and request there
 *   KVORUM_SEED=1000 KVORUM_SEEDS=2000   runs that many seeds, and prints the paths they reached
 */

const { KVORUM_SEED, KVORUM_SEEDS, KVORUM_TRACE } = process.env;
const isDefaultRun = KVORUM_SEED === undefined && KVORUM_SEEDS === undefined;
const count = isDefaultRun ? 20 : Number(KVORUM_SEEDS ?? 1);
const seeds = Array.from({ length: count }, (_, i) => Number(KVORUM_SEED ?? 1) + i);

/** A change of the product changes what a seed does, so a rare path may take more seeds. */
const SEARCHED_SEEDS_MAX = 100;

/** What the default run must reach; otherwise it would pass without testing these. */
const PATHS = [
  "read",
  "write",
  "crash",
  "partition",
  "stream broken",
  "message repeated",
  "re-proposal",
  "proposal resent on a new stream",
  "hand-over",
  "leader moved",
  "snapshot received as records",
  "snapshot received as database",
  "snapshot installed",
  "snapshot interrupted",
  'crash after "applying snapshot"',
  "watch compacted",
  "member added",
  "learner promoted",
  "member removed",
];

const reachedBySeed = new Map<number, Map<string, number>>();

async function check(seed: number): Promise<void> {
  const trace = KVORUM_TRACE === undefined ? undefined : [];
  try {
    reachedBySeed.set(seed, await runSeed(seed, trace));
  } finally {
    if (trace !== undefined) writeFileSync(KVORUM_TRACE!, trace.join("\n"));
  }
}

/** The first seed that reaches the path and is wanted. Seeds that have not run yet are checked. */
async function seedReaching(path: string, isWanted = (_: number) => true): Promise<number> {
  for (let seed = 1; seed <= SEARCHED_SEEDS_MAX; seed++) {
    if (!isWanted(seed)) continue;
    if (!reachedBySeed.has(seed)) {
      await check(seed).catch((cause) => {
        throw new Error(`KVORUM_SEED=${seed} fails`, { cause });
      });
    }
    if (reachedBySeed.get(seed)!.has(path)) return seed;
  }
  throw new Error(`no seed up to ${SEARCHED_SEEDS_MAX} reaches "${path}"`);
}

function totals(): Record<string, number> {
  const sums: Record<string, number> = {};
  for (const reached of reachedBySeed.values()) {
    for (const [path, times] of reached) sums[path] = (sums[path] ?? 0) + times;
  }
  return sums;
}

// Node's thread pool decompresses snapshots in real time, which no seed could replay.
beforeAll(() => {
  const spy = vi.spyOn(codecOf("brotli")!, "decompress");
  spy.mockImplementation(async (payload) => brotliDecompressSync(payload));
  return () => spy.mockRestore();
});

afterAll(() => {
  if (!isDefaultRun) console.log(totals());
});

describe("a simulated cluster", { retry: 0, timeout: 300_000 }, () => {
  test.each(seeds)("stays consistent and recovers (KVORUM_SEED=%i)", check);

  if (!isDefaultRun) return;

  test.each(PATHS)("reaches: %s", async (path) => {
    await seedReaching(path);
  });

  test.each([3, 5])("of %i members replays a seed exactly", async (size) => {
    const seed = await seedReaching("snapshot installed", (each) => sizeOf(each) === size);
    const [first, second]: [string[], string[]] = [[], []];
    await runSeed(seed, first);
    await runSeed(seed, second);
    expect(first.some((line) => line.endsWith("reached snapshot installed"))).toBe(true);
    const at = first.findIndex((line, i) => line !== second[i]);
    expect(second[at], `line ${at} of the trace`).toBe(first[at]);
    expect(second.length).toBe(first.length);
  });
});
