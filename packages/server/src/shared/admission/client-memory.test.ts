import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { serverLimits } from "../limits.ts";
import { recordingLogger } from "../observe/testing/recording-logger.ts";
import { ClientMemory } from "./client-memory.ts";

function memoryOf(bytesMax: number) {
  const clock = new SimulatedClock();
  const refused: unknown[] = [];
  const logger = recordingLogger((_level, _message, { refusing }) => refused.push(refusing));
  return { memory: new ClientMemory(bytesMax, { clock, logger }), clock, refused };
}

test("one kind of memory may use what the others leave, and can't shut them out", () => {
  const { memory } = memoryOf(1_600);
  memory.track("leases", () => 600);
  expect([1_000, 1_001].map((bytes) => memory.admits("watchers", bytes))).toEqual([true, false]);
  memory.track("watchers", () => 1_000);
  expect(memory.admits("leases", 1)).toBe(false);
  expect([100, 101].map((bytes) => memory.admits("connections", bytes))).toEqual([true, false]);
});

test("the first refusal of each kind is logged, and then one a minute", () => {
  const { memory, clock, refused } = memoryOf(0);
  for (const kind of ["leases", "leases", "calls"] as const) memory.admits(kind, 1);
  expect(refused).toEqual(["leases", "calls"]);
  clock.advance(serverLimits.refusalReportMs);
  memory.admits("leases", 1);
  expect(refused).toEqual(["leases", "calls", "leases"]);
});
