import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { allTestFiles, drawSample, filesLeftOut, tierOf } from "./tiers.ts";

const files = allTestFiles();
const sampled = files.filter((file) => tierOf(file) === "sample");
const sourceOf = (file: string) => readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");

test.each([
  ["tests/e2e/guard.test.ts", "quick"],
  ["packages/mvcc/src/new.model.test.ts", "quick"],
  ["packages/mvcc/src/new.model.slow.test.ts", "sample"],
  ["packages/rocksdb/src/new.guard.test.ts", "guard"],
  ["packages/conformance/src/new.kit.test.ts", "kit"],
])("%s is in the tier %s", (file, tier) => {
  expect(tierOf(file)).toBe(tier);
});

/** What a test uses to cut the power, crash a disk, convert, adopt, back up, restore or install. */
const GUARDING_CODE =
  /PowerDisk|\.crash\(|run(Kill|Fault|Install)Rounds|\bADOPT\b|adopt-etcd-data|convertToEtcd|"(convert|restore)"|backup-url|support\/backup|writeMutant|"pack"/;

test("a file with the code of a guard is only sampled if it says why", () => {
  const unexplained = sampled.filter((file) => {
    const source = sourceOf(file);
    return GUARDING_CODE.test(source) && !source.startsWith("// Only sampled, since ");
  });
  expect(unexplained, 'name these .guard, or begin them with "// Only sampled, since"').toEqual([]);
});

test.each(["tests/e2e/kill.test.ts", "tests/e2e/power-loss.guard.test.ts"])(
  "CI runs %s on each engine",
  (file) => {
    expect(sourceOf(file)).toContain("diskEngines()");
    expect(sourceOf(file)).not.toMatch(/sampleOf\([^)]*diskEngines/);
  },
);

test("commits draw different samples, and each always the same", () => {
  expect(drawSample(files, "a", 20)).toHaveLength(20);
  expect(drawSample(files, "a", 20)).toEqual(drawSample(files, "a", 20));
  const draws = Array.from({ length: 30 }, (_, commit) => drawSample(files, String(commit), 20));
  expect(new Set(draws.flat()).size).toBeGreaterThan(sampled.length / 2);
});

test("each file runs in one tier, and all in a run without a tier", () => {
  const run = ["quick", "guard", "sample", "kit"].flatMap((tier) => {
    const leftOut = filesLeftOut({ KVORUM_TEST_TIER: tier, KVORUM_TEST_FILES: "1e6" });
    return files.filter((file) => !leftOut.includes(file));
  });
  expect(run.sort()).toEqual(files.toSorted());
  expect(filesLeftOut({ KVORUM_TEST_TIER: "full" })).toEqual([]);
  expect(filesLeftOut({})).toEqual([]);
});

test("an unknown tier, or a sample without a size, is refused", () => {
  expect(() => filesLeftOut({ KVORUM_TEST_TIER: "fast" })).toThrow("KVORUM_TEST_TIER=fast");
  const env = { KVORUM_TEST_TIER: "sample", KVORUM_TEST_FILES: "5m" };
  expect(() => filesLeftOut(env)).toThrow('not "5m"');
});
