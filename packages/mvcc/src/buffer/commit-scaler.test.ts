import { expect, test } from "vitest";
import { limits } from "../limits.ts";
import { CommitScaler } from "./commit-scaler.ts";

function openDisk() {
  let nowMs = 0;
  const scaler = new CommitScaler({ nowMs: () => nowMs });
  const writeLog = (tookMs: number) => {
    nowMs += tookMs;
    scaler.logWritten(tookMs);
  };
  /** @returns how long the log waited behind each commit */
  const run = (commits: number, { quickMs = 1, wholeCommitMs = 0 }) =>
    Array.from({ length: commits }, () => {
      for (let i = 0; i < 5; i++) writeLog(quickMs);
      scaler.commitBegins();
      const waitMs = scaler.value * wholeCommitMs;
      writeLog(quickMs + waitMs);
      scaler.commitEnds();
      return waitMs;
    });
  return { scaler, writeLog, run };
}

test("commits soon become just small enough, and grow back on a faster disk", () => {
  const { scaler, run } = openDisk();
  const waitsMs = run(500, { wholeCommitMs: 200 }).slice(3);
  expect(Math.max(...waitsMs)).toBeLessThan(1.2 * limits.commitScaler.lateMs);
  expect(Math.min(...waitsMs)).toBeGreaterThan(0.6 * limits.commitScaler.lateMs);
  run(60, { wholeCommitMs: 5 });
  expect(scaler.value).toBe(1);
});

test("a disk that is slow without commits, too, makes them no smaller for long", () => {
  const { scaler, run } = openDisk();
  run(10, { quickMs: 1 });
  run(50, { quickMs: 50 });
  expect(scaler.value).toBeLessThan(0.1);
  run(400, { quickMs: 50, wholeCommitMs: 50 });
  expect(scaler.value).toBe(1);
});

test.each([
  { quickMs: 0.2, least: 1 / 32 },
  { quickMs: 8, least: 1 / 4 },
  { quickMs: 40, least: 1 },
])("the slower each sync, the less commits shrink: %j", ({ quickMs, least }) => {
  const { scaler, run } = openDisk();
  run(50, { quickMs, wholeCommitMs: 10_000 });
  expect(Math.abs(scaler.value / least - 1)).toBeLessThan(0.1);
});

test("a late write counts if it began before a commit's end, once for that commit", () => {
  const { scaler, writeLog, run } = openDisk();
  run(1, {});
  writeLog(1);
  writeLog(1_000);
  expect(scaler.value).toBe(1);
  run(1, {});
  writeLog(1_000);
  scaler.logWritten(1_000);
  expect(scaler.value).toBe(limits.commitScaler.shrinking / 2);
});
