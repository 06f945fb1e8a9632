import { totalmem } from "node:os";
import { memoryLimitBytes } from "@kvorum/base/node";
import { mvccLimits } from "@kvorum/mvcc";
import { expect, test } from "vitest";
import { serverLimits } from "../limits.js";
import { memorySharesOf, sharedMemoryBytes } from "./memory-shares.js";

const MIB = 1024 ** 2;

test("caches and buffers take a small part of a small memory", () => {
  const { valueCacheBytes, bufferedBytesPressure } = memorySharesOf(256 * MIB);
  expect(valueCacheBytes + bufferedBytesPressure).toBeLessThan((256 * MIB) / 6);
  expect(valueCacheBytes).toBeGreaterThan(20 * MIB);
  expect(memorySharesOf(256 * MIB).proposalsQueuedBytesMax).toBe(32 * MIB);
});

test("with enough memory they have the sizes that suit 100,000 keys", () => {
  const { valueCacheBytes, bufferedBytesPressure } = mvccLimits;
  const { proposalsQueuedBytesMax } = serverLimits;
  const shares = { valueCacheBytes, bufferedBytesPressure, proposalsQueuedBytesMax };
  expect(memorySharesOf(4_096 * MIB)).toMatchObject(shares);
});

test("a process without a limit may have the machine's memory", () => {
  expect(memoryLimitBytes()).toBeGreaterThan(0);
  expect(memoryLimitBytes()).toBeLessThanOrEqual(totalmem());
});

test("a small heap means small caches, the usual one changes nothing", () => {
  expect(sharedMemoryBytes(20 * MIB)).toBe(80 * MIB);
  const { txnListsBytesMax: _followsHeap, ...caches } = memorySharesOf(memoryLimitBytes());
  expect(memorySharesOf(sharedMemoryBytes())).toMatchObject(caches);
});
