import { setImmediate as turn } from "node:timers/promises";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { expect, test, vi } from "vitest";
import { LoggedEvent } from "../catch-up/event-log.ts";
import { watchLimits } from "../limits.ts";
import type { ResponsePiece } from "../output.ts";
import { FakeOutput } from "../testing/fake-output.ts";
import { FakeStore } from "../testing/fake-store.ts";
import { createRequest } from "../testing/requests.ts";
import { StreamHarness } from "../testing/stream-harness.ts";

const KEYS = Array.from({ length: 2.5 * watchLimits.pieceEventsMax }, (_, i) => `k${100_000 + i}`);
const CHANGES = KEYS.map((key) => ({ type: "put", key, value: "v" }) as const);
const textOf = (bytes: Uint8Array) => Buffer.from(bytes).toString();

test.each([false, true])(
  "many events come whole to an output that takes no pieces; fragment %s",
  async (fragment) => {
    const harness = new StreamHarness();
    harness.create("k", { rangeEnd: "l", fragment });
    harness.store.apply(CHANGES);
    await harness.settle();
    const responses = harness.output.take();
    expect(responses.flatMap(({ events }) => events.map(({ kv }) => textOf(kv!.key)))).toEqual(
      KEYS,
    );
    expect(responses.length > 1).toBe(fragment);
  },
);

test("another gets them in pieces, also as past events", async () => {
  const harness = new StreamHarness();
  harness.store.put("k", "before");
  harness.store.apply(CHANGES);
  harness.store.put("k", "after");
  const pieces: ResponsePiece[] = [];
  const writeLong = (long: Iterable<ResponsePiece>) => void pieces.push(...long);
  const output = Object.assign(new FakeOutput(), { writeLong });
  const stream = harness.open(output);
  stream.create(createRequest("k", { rangeEnd: "l", startRevision: 1 }));
  await harness.settle();
  const bytes = Buffer.concat(pieces.flatMap(({ parts }) => parts));
  expect(pieces.map(({ responseBytes }) => responseBytes)).toEqual([
    bytes.length,
    undefined,
    undefined,
    undefined,
  ]);
  const values = () =>
    output.take().flatMap(({ events }) => events.map(({ kv }) => textOf(kv!.value)));
  expect(values()).toEqual(["before"]);
  stream.drained();
  await harness.settle();
  expect(values()).toEqual(["after"]);
});

test.each([
  [watchLimits.keptPreviousBytesMax / 2, 1],
  [watchLimits.keptPreviousBytesMax * 2, 2],
])("an old value of %i bytes that no response has is read %i times", async (bytes, times) => {
  const store = new FakeStore();
  store.put("k", "v".repeat(bytes));
  store.put("k", "new");
  const logged = new LoggedEvent(store.all.at(-1)!.events[0]!);
  const reads = vi.spyOn(store, "keyValueAt");
  expect(new Set([logged.withPrevious(store), logged.withPrevious(store)]).size).toBe(1);
  await turn();
  setFlagsFromString("--expose-gc");
  runInNewContext("gc")();
  expect(logged.withPrevious(store).length).toBeGreaterThan(bytes);
  expect(reads).toHaveBeenCalledTimes(times);
});

test("the old values for hundreds of prefixes are read over several turns", async () => {
  const harness = new StreamHarness();
  const { store, output } = harness;
  const value = "v".repeat(64 * 1024);
  const keys = KEYS.slice(0, (3 * watchLimits.turnEventBytesMax) / value.length);
  for (const key of keys) store.put(key, value);
  for (const key of keys) harness.create(key, { rangeEnd: `${key}0`, prevKv: true });
  const last = keys.at(-1)!;
  const plain = harness.create(last)!.watchId;
  store.put(last, value);
  const reads = vi.spyOn(store, "keyValueAt");
  store.apply(keys.map((key) => ({ type: "delete", key })));
  expect(reads.mock.calls.length).toBeLessThanOrEqual(keys.length / 3);
  store.put(last, "again");
  await harness.settle();
  const got = new Map<bigint, (number | undefined)[]>();
  for (const { watchId, events } of output.take()) {
    got.set(watchId, [...(got.get(watchId) ?? []), ...events.map((e) => e.prevKv?.value.length)]);
  }
  const expected = new Map(keys.map((_, id) => [BigInt(id), [value.length]] as [bigint, unknown]));
  expected.set(plain - 1n, [value.length, value.length, undefined]);
  expected.set(plain, [undefined, undefined, undefined]);
  expect(got).toEqual(expected);
  expect(harness.hub.counters).toMatchObject({ slowWatchers: 0, pendingEvents: 0 });
});
