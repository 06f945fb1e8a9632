import { createHash, randomInt } from "node:crypto";

/** Seeds are short enough to type, and a test may add to them without leaving 32 bits. */
const SEED_LIMIT = 1_000_000;

/** The KVORUM_TEST_SCALE of a release's check. Each of the four disk engines then has a round. */
export const RELEASE_SCALE = 4;

/** Multiplies a number of rounds, seeds or random requests by KVORUM_TEST_SCALE, which is 1 in CI. */
export function scaled(count: number): number {
  const scale = wholeNumberIn("KVORUM_TEST_SCALE") ?? 1;
  if (scale === 0) throw new Error("KVORUM_TEST_SCALE is 0, but must be at least 1");
  return count * scale;
}

export interface SeedOptions {
  /** The seed unless KVORUM_SEED is set, for a test that must get the same inputs in every run. */
  readonly fixed?: number;
}

/**
 * Returns and prints the seed of a random test. It is KVORUM_SEED if that is set. Otherwise it
 * follows from KVORUM_TEST_COMMIT, which `npm test` and CI set, so that a commit's run can be
 * repeated. Without either it is random.
 */
export function testSeed({ fixed }: SeedOptions = {}): number {
  const seed = wholeNumberIn("KVORUM_SEED") ?? fixed ?? drawSeed();
  console.log(`KVORUM_SEED=${seed}`);
  return seed;
}

/**
 * Returns `scaled(count)` consecutive seeds, beginning with that of `testSeed`. KVORUM_SEEDS sets
 * another count, and KVORUM_SEED without it replays one seed.
 */
export function testSeeds(count: number, options: SeedOptions = {}): number[] {
  const first = testSeed(options);
  const length = wholeNumberIn("KVORUM_SEEDS") ?? (isSeedGiven() ? 1 : scaled(count));
  return Array.from({ length }, (_, i) => first + i);
}

/** Whether KVORUM_SEED is set. A replay of one seed need not reach every path that a run must. */
export function isSeedGiven(): boolean {
  return wholeNumberIn("KVORUM_SEED") !== undefined;
}

function drawSeed(): number {
  const commit = process.env.KVORUM_TEST_COMMIT;
  if (!commit) return randomInt(SEED_LIMIT);
  return createHash("sha256").update(commit).digest().readUInt32BE() % SEED_LIMIT;
}

function wholeNumberIn(variable: string): number | undefined {
  const text = process.env[variable];
  if (!text) return undefined;
  if (!/^\d+$/.test(text)) throw new Error(`${variable} is "${text}", but must be a whole number`);
  return Number(text);
}
