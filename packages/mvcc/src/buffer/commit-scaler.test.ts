import { expect, test } from "vitest";
import { limits } from "../limits.js";
import { CommitScaler } from "./commit-scaler.js";

function openDisk() {
  let nowMs = 0;
  const share = new CommitScaler({ nowMs: () => nowMs });
  const writeLog = (tookMs: number) => {
    nowMs += tookMs;
    share.logWritten(tookMs);
  };
  /** @returns how long the log waited behind each commit */
  const run = (commits: number, { quickMs = 1, wholeCommitMs = 0 }) =>
    Array.from({ length: commits }, () => {
      for (let i = 0; i < 5; i++) writeLog(quickMs);
      share.commitBegins();
      const waitMs = share.value * wholeCommitMs;
      writeLog(quickMs + waitMs);
      share.commitEnds();
      return waitMs;
    });
  return { share, writeLog, run };
}

test("commits soon become just small enough, and grow back on a faster disk", () => {
  const { share, run } = openDisk();
  const waitsMs = run(500, { wholeCommitMs: 200 }).slice(3);
  expect(Math.max(...waitsMs)).toBeLessThan(1.2 * limits.commitShare.lateMs);
  expect(Math.min(...waitsMs)).toBeGreaterThan(0.6 * limits.commitShare.lateMs);
  run(60, { wholeCommitMs: 5 });
  expect(share.value).toBe(1);
});

test("a disk that is slow without commits, too, makes them no smaller for long", () => {
  const { share, run } = openDisk();
  run(10, { quickMs: 1 });
  run(50, { quickMs: 50 });
  expect(share.value).toBeLessThan(0.1);
  run(400, { quickMs: 50, wholeCommitMs: 50 });
  expect(share.value).toBe(1);
});

test.each([
  { quickMs: 0.2, least: 1 / 32 },
  { quickMs: 8, least: 1 / 4 },
  { quickMs: 40, least: 1 },
])("the slower each sync, the less commits shrink: %j", ({ quickMs, least }) => {
  const { share, run } = openDisk();
  run(50, { quickMs, wholeCommitMs: 10_000 });
  expect(Math.abs(share.value / least - 1)).toBeLessThan(0.1);
});

test("a late write counts if it began before a commit's end, once for that commit", () => {
  const { share, writeLog, run } = openDisk();
  run(1, {});
  writeLog(1);
  writeLog(1_000);
  expect(share.value).toBe(1);
  run(1, {});
  writeLog(1_000);
  share.logWritten(1_000);
  expect(share.value).toBe(limits.commitShare.shrinking / 2);
});
