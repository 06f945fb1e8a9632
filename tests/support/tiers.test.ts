import { readFileSync } from "node:fs";
import { RELEASE_SCALE } from "@kvorum/base/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { leftOutOf } from "./tiers.ts";
import { takenInTurn } from "./turns.ts";

const sourceOf = (file: string) => readFileSync(new URL(`../../${file}`, import.meta.url), "utf8");

test("only the quick tier leaves out slow files", () => {
  expect(leftOutOf("quick")).toContain("**/*.slow.test.ts");
  expect(leftOutOf("full")).toEqual([]);
  expect(leftOutOf(undefined)).toEqual([]);
  expect(() => leftOutOf("fast")).toThrow("KVORUM_TEST_TIER=fast");
});

test.each(["tests/e2e/kill.test.ts", "tests/e2e/power-loss.slow.test.ts"])(
  "CI runs %s on each engine",
  (file) => {
    expect(sourceOf(file)).toContain("diskEngines()");
    expect(sourceOf(file)).not.toMatch(/takenInTurn\([^)]*diskEngines/);
  },
);

test("each set-up has its turn in some commit, and all have one in a release's check", () => {
  onTestFinished(() => void vi.unstubAllEnvs());
  const setUps = ["a", "b", "c", "d", "e"];
  vi.stubEnv("KVORUM_TEST_SCALE", "1");
  const turns = Array.from({ length: 60 }, (_, commit) => {
    vi.stubEnv("KVORUM_TEST_COMMIT", String(commit));
    return takenInTurn(setUps).join();
  });
  expect(new Set(turns)).toEqual(new Set(setUps));
  vi.stubEnv("KVORUM_TEST_SCALE", String(RELEASE_SCALE));
  expect(takenInTurn(setUps)).toEqual(setUps);
});
