import { expect, test, vi } from "vitest";
import { watchLimits } from "../limits.ts";
import { FakeOutput } from "../testing/fake-output.ts";
import { createRequest } from "../testing/requests.ts";
import { StreamHarness, useLongEventLog } from "../testing/stream-harness.ts";

/** Many watchers come back at once, and find what they missed in the recent revisions. */

function harnessWith(revisions: number, write: (harness: StreamHarness, i: number) => void) {
  const harness = new StreamHarness();
  harness.create("keeps the recent revisions in memory");
  for (let i = 0; i < revisions; i++) write(harness, i);
  return harness;
}

const eventsOf = (output: FakeOutput) => output.take().flatMap(({ events }) => events);

test("a turn builds a bounded number of events, and the rest follow", async () => {
  const [revisions, watchers] = [900, 200];
  const harness = harnessWith(revisions, ({ store }) => store.put("k", "v"));
  for (let i = 0; i < watchers; i++) harness.create("k", { startRevision: 2 + i });
  harness.clock.runSoon();
  const first = eventsOf(harness.output).length;
  expect(first).toBeLessThan(watchLimits.turnEventsMax + revisions);
  await harness.settle();
  const all = watchers * revisions - (watchers * (watchers - 1)) / 2;
  expect(first + eventsOf(harness.output).length).toBe(all);
});

test("once a connection is crowded, its other streams get short responses", async () => {
  const harness = harnessWith(200, ({ store }) => store.put("k", "v".repeat(4_000)));
  const sizes: number[] = [];
  const outputs = Array.from({ length: 3 }, () => {
    const output = new FakeOutput();
    Object.defineProperty(output, "isCongested", { get: () => sizes.length > 0 });
    output.onResponse = ({ created }, length) => void (created || sizes.push(length));
    harness.open(output).create(createRequest("k", { startRevision: 2 }));
    return output;
  });
  await harness.settle();
  expect(sizes[0]).toBeGreaterThan(800_000);
  expect(Math.max(...sizes.slice(1))).toBeLessThan(watchLimits.congestedResponseBytesMax + 5_000);
  for (const output of outputs) {
    const revisions = eventsOf(output).map(({ kv }) => kv!.modRevision);
    expect(revisions).toEqual(Array.from({ length: 200 }, (_, i) => 2 + i));
  }
});

test("on a crowded connection a stream that takes its responses gets many in a turn", () => {
  useLongEventLog();
  const harness = harnessWith(200, ({ store }) => store.put("k", "v".repeat(4_000)));
  const output = Object.assign(new FakeOutput(), { isCongested: true });
  harness.open(output).create(createRequest("k", { startRevision: 2 }));
  harness.clock.runSoon();
  expect(eventsOf(output)).toHaveLength(200);
});

test("a stream that ends with the write to another one is served no more", async () => {
  const harness = harnessWith(3, ({ store }) => store.put("k", "v"));
  const outputs = [new FakeOutput(), new FakeOutput()];
  const streams = outputs.map((output) => harness.open(output));
  for (const stream of streams) stream.create(createRequest("k", { startRevision: 2 }));
  outputs[0]!.onResponse = () => streams[1]!.close();
  await harness.settle();
  expect(harness.hub.counters).toMatchObject({ slowWatchers: 0, pendingEvents: 0 });
});

test("progress requests do not look at every watcher", async () => {
  const harness = harnessWith(1, ({ store }) => store.put("k", "v"));
  const far = harness.create("k", { startRevision: 1_000 })!.watchId;
  for (let i = 0; i < 100; i++) harness.create(`k${i}`);
  harness.stream.requestProgress();
  expect(harness.output.take()).toEqual([]);
  harness.stream.cancel(far);
  harness.output.take();
  const { currentRevision } = harness.store;
  const asked = vi.fn(() => currentRevision);
  Object.defineProperty(harness.store, "currentRevision", { get: asked });
  for (let i = 0; i < 100; i++) harness.stream.requestProgress();
  expect(harness.output.take()).toHaveLength(100);
  expect(asked.mock.calls.length).toBeLessThan(1_000);
});
