import { totalmem } from "node:os";
import { memoryLimitBytes } from "@kvorum/base/node";
import { mvccLimits } from "@kvorum/mvcc";
import { expect, test } from "vitest";
import { serverLimits } from "../limits.js";
import { memoryBudgetsOf, sharedMemoryBytes } from "./memory-budgets.js";

const MIB = 1024 ** 2;

test("caches and buffers take a small part of a small memory", () => {
  const { value_cache: valueCacheBytes, write_buffer: bufferBytes } = memoryBudgetsOf(256 * MIB);
  expect(valueCacheBytes + bufferBytes).toBeLessThan((256 * MIB) / 6);
  expect(valueCacheBytes).toBeGreaterThan(20 * MIB);
  expect(memoryBudgetsOf(256 * MIB).proposals).toBe(32 * MIB);
});

test("with enough memory they have the sizes that suit 100,000 keys", () => {
  expect(memoryBudgetsOf(4_096 * MIB)).toMatchObject({
    value_cache: mvccLimits.valueCacheBytes,
    write_buffer: mvccLimits.bufferedBytesPressure,
    proposals: serverLimits.proposalsQueuedBytesMax,
  });
});

test("a process without a limit may have the machine's memory", () => {
  expect(memoryLimitBytes()).toBeGreaterThan(0);
  expect(memoryLimitBytes()).toBeLessThanOrEqual(totalmem());
});

test("a small heap means small caches, the usual one changes nothing", () => {
  expect(sharedMemoryBytes(20 * MIB)).toBe(80 * MIB);
  const { txn_lists: _followsHeap, ...caches } = memoryBudgetsOf(memoryLimitBytes());
  expect(memoryBudgetsOf(sharedMemoryBytes())).toMatchObject(caches);
});
