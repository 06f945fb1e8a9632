import { setImmediate as settled } from "node:timers/promises";
import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { recordingLogger } from "../../../shared/observe/testing/recording-logger.ts";
import { AuditQueue } from "./audit-queue.ts";
import { auditLimits } from "./limits.ts";

function queueOn(append: (lines: string) => Promise<void>) {
  const clock = new SimulatedClock();
  const counters = { written: { value: 0 }, dropped: { value: 0 } };
  const reports: unknown[] = [];
  const logger = recordingLogger((_level, _message, fields) => reports.push(fields));
  const queue = new AuditQueue({ file: { append, close() {} }, counters, clock, logger });
  const wait = async (ms: number = auditLimits.flushMs) => {
    clock.advance(ms);
    await settled();
  };
  return { queue, counters, reports, wait };
}

test("a full disk drops lines, which are counted and reported, until it has space again", async () => {
  let file: string | undefined;
  const { queue, counters, reports, wait } = queueOn(async (lines) => {
    if (file === undefined) throw new Error("ENOSPC");
    file += lines;
  });
  for (let batch = 0; batch < 3; batch++) {
    queue.push("a\n");
    queue.push("b\n");
    await wait();
  }
  expect(reports).toEqual([{ lines: 2, error: "ENOSPC" }]);
  file = "";
  queue.push("c\n");
  await wait(auditLimits.reportIntervalMs);
  expect(reports.at(-1)).toEqual({ lines: 4, error: "ENOSPC" });
  queue.push("d\n");
  await queue.close();
  expect([file, counters.written.value, counters.dropped.value]).toEqual(["c\nd\n", 2, 6]);
});

test("a disk that hangs holds a bounded queue, and doesn't hold up the stop", async () => {
  const { queue, counters, wait } = queueOn(() => new Promise(() => {}));
  const line = "x".repeat(auditLimits.queuedCharactersMax / 8);
  for (let i = 0; i < 20; i++) {
    queue.push(line);
    await wait();
  }
  expect(counters.dropped.value).toBe(12);
  const closed = queue.close();
  await wait(auditLimits.closeMsMax);
  await closed;
  expect(counters).toEqual({ written: { value: 0 }, dropped: { value: 20 } });
});
