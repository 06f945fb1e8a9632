import { expect, test } from "vitest";
import { allTestFiles, costOf, drawSample, filesLeftOut, isQuick } from "./tiers.js";

const files = allTestFiles();
const slow = files.filter((file) => !isQuick(file));
const draws = (seconds: number) =>
  Array.from({ length: 30 }, (_, commit) => drawSample(files, String(commit), seconds));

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

test.each([150, 360])("no sample of %i seconds needs more than two cores can do", (seconds) => {
  for (const drawn of draws(seconds)) {
    expect(drawn.reduce((sum, file) => sum + costOf(file), 0)).toBeLessThan(2 * seconds);
  }
});

test("each slow file fits into the shortest sample of CI, and no quick one is drawn", () => {
  expect(files.flatMap((file) => drawSample([file], "any", 150))).toEqual(slow);
});

test("commits draw different samples, and each always the same", () => {
  expect(drawSample(files, "a", 150)).toEqual(drawSample(files, "a", 150));
  expect(new Set(draws(150).flat()).size).toBeGreaterThan(slow.length / 2);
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
