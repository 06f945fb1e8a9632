import { expect, test, vi } from "vitest";
import { Archive } from "./archive.ts";
import { verifyArchive } from "./read/verify.ts";
import { TargetError } from "./target/target-error.ts";
import { openReplica, startedSite } from "./testing/cluster.ts";

async function retryingReader() {
  const { site, cluster, leader } = await startedSite();
  await cluster.load(3);
  await leader.archiver.stop();
  const { target, clock } = site;
  const waits: number[] = [];
  const onRetry = (_: Error, delayMs: number) => {
    waits.push(delayMs);
    queueMicrotask(() => clock.advance(delayMs));
  };
  return { target, clock, waits, archive: new Archive({ target, clock, key: undefined, onRetry }) };
}

test("a reader outlasts a failure of each read and in the middle of each listing", async () => {
  const { target, archive, waits } = await retryingReader();
  const expected = await verifyArchive({ archive, openReplica });
  const failed = new Set<string>();
  const failOnce = (call: string) => {
    if (failed.has(call)) return;
    failed.add(call);
    throw new TargetError("UNAVAILABLE", "reset", { isTransient: true });
  };
  const [read, list] = [target.read.bind(target), target.list.bind(target)];
  vi.spyOn(target, "read").mockImplementation(async (name) => failOnce(name) ?? read(name));
  vi.spyOn(target, "list").mockImplementation(async function* (options) {
    yield* list(options);
    failOnce(`list ${options.prefix}`);
  });
  expect(await verifyArchive({ archive, openReplica })).toEqual(expected);
  expect(waits).toHaveLength(failed.size);
  expect(failed.size).toBeGreaterThan(10);
});

test("the waits grow, and end after two minutes", async () => {
  const { target, archive, waits } = await retryingReader();
  target.isDown = true;
  await expect(archive.sizeOf("a")).rejects.toThrow("is down; gave up after retrying for 2m0s");
  expect(waits).toEqual([250, 500, 1_000, 2_000, 4_000, 8_000, ...Array(7).fill(15_000)]);
});

test("a refusal is not retried", async () => {
  const { target, archive, waits } = await retryingReader();
  vi.spyOn(target, "read").mockRejectedValue(new TargetError("UNAVAILABLE", "no such bucket"));
  await expect(archive.read("a")).rejects.toThrow(/^no such bucket$/);
  expect(waits).toEqual([]);
});

test("an interrupt ends a wait", async () => {
  const { target, clock } = await retryingReader();
  target.isDown = true;
  const controller = new AbortController();
  const onRetry = () => queueMicrotask(() => controller.abort(new Error("interrupted")));
  const archive = new Archive({
    target,
    clock,
    key: undefined,
    signal: controller.signal,
    onRetry,
  });
  await expect(archive.windows()).rejects.toThrow("interrupted");
});
