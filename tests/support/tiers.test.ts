import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import {
  allTestFiles,
  costOf,
  drawSample,
  filesLeftOut,
  GUARD,
  NOT_GUARD,
  RUNTIME,
  tierOf,
} from "./tiers.js";

const files = allTestFiles();
const sampled = files.filter((file) => tierOf(file) === "sample");
const draws = (seconds: number) =>
  Array.from({ length: 30 }, (_, commit) => drawSample(files, String(commit), seconds));

test.each([
  ["packages/mvcc/src/new.test.ts", "quick"],
  ["bench/src/new.test.ts", "quick"],
  ["tests/new.test.ts", "quick"],
  ["tests/sim/new.test.ts", "quick"],
  ["tests/e2e/new.test.ts", "sample"],
  ["tests/new-folder/new.test.ts", "sample"],
  ["tests/e2e/new-kills.test.ts", "guard"],
  ["tests/cluster/backup-new.test.ts", "guard"],
  ["tests/released/new.test.ts", "guard"],
])("a new file %s is in the tier %s", (file, expected) => {
  expect(tierOf(file)).toBe(expected);
});

/** What a test uses to cut the power, crash a disk, convert, adopt, back up, restore or install. */
const GUARDING_CODE =
  /PowerDisk|\.crash\(|run(Kill|Fault|Install)Rounds|\bADOPT\b|adopt-etcd-data|convertToEtcd|"(convert|restore)"|backup-url|support\/backup|writeMutant|"pack"/;

test("a file with the code of a guard is only sampled if NOT_GUARD says why", () => {
  const source = (file: string) => readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");
  const unlisted = sampled.filter(
    (file) => !(file in NOT_GUARD) && GUARDING_CODE.test(source(file)),
  );
  expect(unlisted, "enter these in GUARD or NOT_GUARD of tiers.ts").toEqual([]);
});

test("GUARD and NOT_GUARD name only slow files that exist", () => {
  const slow = files.filter((file) => tierOf(file) !== "quick");
  expect([...GUARD, ...Object.keys(NOT_GUARD)].filter((file) => !slow.includes(file))).toEqual([]);
});

test.each(["tests/e2e/kill.test.ts", "tests/e2e/power-loss.test.ts"])(
  "CI runs %s on each engine, also on RocksDB in the archive's Node",
  (file) => {
    expect(tierOf(file)).not.toBe("sample");
    expect(RUNTIME).toContain(file);
    const source = readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");
    expect(source).toContain("diskEngines()");
    expect(source).not.toMatch(/sampleOf\([^)]*diskEngines/);
  },
);

test("the guards fit into CI: 1,800 CPU seconds are a quarter of an hour on two cores", () => {
  const guards = files.filter((file) => tierOf(file) === "guard");
  expect(guards.reduce((sum, file) => sum + costOf(file), 0)).toBeLessThan(1_800);
});

test.each([150, 600])("no sample of %i seconds needs more than two cores can do", (seconds) => {
  for (const drawn of draws(seconds)) {
    expect(drawn.reduce((sum, file) => sum + costOf(file), 0)).toBeLessThan(2 * seconds);
  }
});

test("each file of the sample tier fits into the shortest sample of CI, and no other is drawn", () => {
  expect(files.flatMap((file) => drawSample([file], "any", 150))).toEqual(sampled);
});

test("commits draw different samples, and each always the same", () => {
  expect(drawSample(files, "a", 150)).toEqual(drawSample(files, "a", 150));
  expect(new Set(draws(150).flat()).size).toBeGreaterThan(sampled.length / 2);
});

test("each file runs in one tier, and all in a run without a tier", () => {
  const run = ["quick", "guard", "sample"].flatMap((tier) => {
    const leftOut = filesLeftOut({ KVORUM_TEST_TIER: tier, KVORUM_TEST_SECONDS: "1e6" });
    return files.filter((file) => !leftOut.includes(file));
  });
  expect(run.sort()).toEqual(files.toSorted());
  expect(filesLeftOut({ KVORUM_TEST_TIER: "full" })).toEqual([]);
  expect(filesLeftOut({})).toEqual([]);
});

test("an unknown tier, or a sample without a length, is refused", () => {
  expect(() => filesLeftOut({ KVORUM_TEST_TIER: "fast" })).toThrow("KVORUM_TEST_TIER=fast");
  const env = { KVORUM_TEST_TIER: "sample", KVORUM_TEST_SECONDS: "5m" };
  expect(() => filesLeftOut(env)).toThrow('not "5m"');
});
