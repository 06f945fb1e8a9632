import { expect, test } from "vitest";
import {
  ALWAYS_SAMPLED,
  allTestFiles,
  costOf,
  drawSample,
  filesLeftOut,
  isQuick,
} from "./tiers.js";

const files = allTestFiles();
const slow = files.filter((file) => !isQuick(file));
const draws = (seconds: number) =>
  Array.from({ length: 100 }, (_, commit) => drawSample(files, String(commit), seconds));

test.each([
  ["packages/mvcc/src/new.test.ts", true],
  ["bench/src/new.test.ts", true],
  ["tests/new.test.ts", true],
  ["tests/sim/new.test.ts", true],
  ["tests/e2e/new.test.ts", false],
  ["tests/new-folder/new.test.ts", false],
])("a new file %s is quick: %s", (file, expected) => {
  expect(isQuick(file)).toBe(expected);
});

test.each([120, 360])("no sample of %i seconds needs more than two cores can do", (seconds) => {
  for (const drawn of draws(seconds)) {
    expect(drawn.reduce((sum, file) => sum + costOf(file), 0)).toBeLessThan(2 * seconds);
    expect(drawn).toEqual(expect.arrayContaining(ALWAYS_SAMPLED));
  }
});

test("every slow file is drawn by some commit, and no quick one is", () => {
  expect(new Set(draws(240).flat())).toEqual(new Set(slow));
});

test("the quick tier leaves out the slow files, and a run without a tier none", () => {
  expect(filesLeftOut({ KVORUM_TEST_TIER: "quick" })).toEqual(slow);
  expect(filesLeftOut({})).toEqual([]);
});

test("an unknown tier, or a sample without a length, is refused", () => {
  expect(() => filesLeftOut({ KVORUM_TEST_TIER: "fast" })).toThrow("KVORUM_TEST_TIER=fast");
  const env = { KVORUM_TEST_TIER: "sample", KVORUM_TEST_SECONDS: "5m" };
  expect(() => filesLeftOut(env)).toThrow('not "5m"');
});
