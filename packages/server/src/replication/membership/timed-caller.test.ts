import { nodeClock } from "@kvorum/base/node";
import { expect, test } from "vitest";
import { timedCaller } from "./timed-caller.js";

const GB = 1e9;

function progressAfter(tookMs: number, readBytes: number, totalBytes: number): () => void {
  let nowMs = 1_000;
  const caller = timedCaller({ cancelled: false }, { ...nodeClock, nowMs: () => nowMs }, 7_000);
  nowMs += tookMs;
  return () => caller.onProgress!(readBytes, totalBytes);
}

test("a hash that would take far longer than its asker waits is given up", () => {
  expect(progressAfter(500, 0.25 * GB, 20 * GB)).toThrow("can't be hashed within 7s");
});

test.each([
  ["has only begun", 400, 0, 20 * GB],
  ["may be in time", 1_000, 0.5 * GB, 5 * GB],
  ["is of a small store, however slow", 3_000, 0, GB],
])("one that %s goes on", (_name, tookMs, readBytes, totalBytes) => {
  expect(progressAfter(tookMs, readBytes, totalBytes)).not.toThrow();
});
