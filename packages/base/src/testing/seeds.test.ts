import { beforeEach, expect, onTestFinished, test, vi } from "vitest";
import { testSeed, testSeeds } from "./seeds.ts";

beforeEach(() => {
  for (const name of ["KVORUM_SEED", "KVORUM_SEEDS", "KVORUM_TEST_COMMIT", "KVORUM_TEST_SCALE"])
    vi.stubEnv(name, "");
  const log = vi.spyOn(console, "log").mockReturnValue();
  onTestFinished(() => {
    log.mockRestore();
    vi.unstubAllEnvs();
  });
});

test("KVORUM_SEED takes precedence over the commit and a fixed seed, and is printed", () => {
  vi.stubEnv("KVORUM_TEST_COMMIT", "a");
  expect(testSeed({ fixed: 84 })).toBe(84);
  vi.stubEnv("KVORUM_SEED", "0");
  expect([testSeed(), testSeed({ fixed: 84 })]).toEqual([0, 0]);
  expect(console.log).toHaveBeenLastCalledWith("KVORUM_SEED=0");
});

test("a commit always gives the same seed, and without one the seeds vary", () => {
  expect(new Set(Array.from({ length: 5 }, () => testSeed())).size).toBeGreaterThan(1);
  const [first, other, again] = ["a", "b", "a"].map((commit) => {
    vi.stubEnv("KVORUM_TEST_COMMIT", commit);
    return testSeed();
  });
  expect(again).toBe(first);
  expect(other).not.toBe(first);
});

test("KVORUM_SEED alone replays one seed, and KVORUM_SEEDS sets the count", () => {
  expect(testSeeds(3, { fixed: 1 })).toEqual([1, 2, 3]);
  vi.stubEnv("KVORUM_SEED", "7");
  expect(testSeeds(3)).toEqual([7]);
  vi.stubEnv("KVORUM_SEEDS", "2");
  expect(testSeeds(3)).toEqual([7, 8]);
});

test("KVORUM_TEST_SCALE multiplies the count, and can't make it 0", () => {
  vi.stubEnv("KVORUM_TEST_SCALE", "2");
  expect(testSeeds(2, { fixed: 1 })).toEqual([1, 2, 3, 4]);
  vi.stubEnv("KVORUM_TEST_SCALE", "0");
  expect(() => testSeeds(2)).toThrow("must be at least 1");
});

test("a seed that is no whole number is refused", () => {
  vi.stubEnv("KVORUM_SEED", "7x");
  expect(() => testSeed()).toThrow('KVORUM_SEED is "7x", but must be a whole number');
});
