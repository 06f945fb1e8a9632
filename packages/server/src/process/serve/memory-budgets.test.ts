import { totalmem } from "node:os";
import { memoryLimitBytes } from "@kvorum/base/node";
import { mvccLimits } from "@kvorum/mvcc";
import { expect, onTestFinished, test, vi } from "vitest";
import { serverLimits } from "../../shared/limits.ts";
import { clientBudgetOf, memoryBudgetsOf, sharedMemoryBytes } from "./memory-budgets.ts";

const MIB = 1024 ** 2;

test("caches and buffers take a small fraction when there is little memory", () => {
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

test("clients get what both the heap and the memory allow, also for their TLS buffers", () => {
  const [smallHeap, largeHeap] = [64, 256].map((heap) => clientBudgetOf(256 * MIB, heap * MIB));
  expect(smallHeap).toMatchObject({ bytesMax: 32 * MIB, connectionBytes: { tls: 12_000 } });
  expect(largeHeap).toMatchObject({ bytesMax: 64 * MIB, connectionBytes: { tls: 22_500 } });
});

test("a process without a limit may have the machine's memory", () => {
  expect(memoryLimitBytes()).toBeGreaterThan(0);
  expect(memoryLimitBytes()).toBeLessThanOrEqual(totalmem());
});

test("the memory is four times --max-old-space-size, whatever the young generation adds", () => {
  vi.stubEnv("NODE_OPTIONS", "--max-old-space-size=512 --max_old_space_size=64");
  onTestFinished(() => void vi.unstubAllEnvs());
  expect(sharedMemoryBytes()).toBe(256 * MIB);
});

test("a small heap means small caches, the usual one changes nothing", () => {
  expect(sharedMemoryBytes(20 * MIB)).toBe(80 * MIB);
  const bounded = memoryBudgetsOf(Number.POSITIVE_INFINITY);
  const caches = Object.fromEntries(
    Object.entries(memoryBudgetsOf(memoryLimitBytes())).filter(([name]) =>
      Number.isFinite(bounded[name as keyof typeof bounded]),
    ),
  );
  expect(memoryBudgetsOf(sharedMemoryBytes())).toMatchObject(caches);
});
