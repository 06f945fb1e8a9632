import { expect, test } from "vitest";
import { watchLimits } from "./limits.js";
import { FakeOutput } from "./testing/fake-output.js";
import { createRequest } from "./testing/requests.js";
import { StreamHarness } from "./testing/stream-harness.js";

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
    Object.defineProperty(output, "isCrowded", { get: () => sizes.length > 0 });
    output.onResponse = ({ created }, length) => void (created || sizes.push(length));
    harness.open(output).create(createRequest("k", { startRevision: 2 }));
    return output;
  });
  await harness.settle();
  expect(sizes[0]).toBeGreaterThan(800_000);
  expect(Math.max(...sizes.slice(1))).toBeLessThan(watchLimits.crowdedResponseBytesMax + 5_000);
  for (const output of outputs) {
    const revisions = eventsOf(output).map(({ kv }) => kv!.modRevision);
    expect(revisions).toEqual(Array.from({ length: 200 }, (_, i) => 2 + i));
  }
});
