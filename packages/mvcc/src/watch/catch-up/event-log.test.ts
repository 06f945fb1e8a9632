import { expect, test, vi } from "vitest";
import { watchLimits } from "../limits.ts";
import { StreamHarness } from "../testing/stream-harness.ts";
import { EventLog } from "./event-log.ts";

const { recentRevisionsMax, recentBytesMax, unasked } = watchLimits;

test.each([
  [10, recentRevisionsMax],
  [recentBytesMax / 256, 256],
])("with events of %i bytes the log is long only while it is asked for", (bytes, longCount) => {
  const log = new EventLog();
  const put = { type: "put", key: "a", kv: Buffer.alloc(bytes), isCreate: false } as const;
  let main = 1;
  const heldAfter = (count: number) => {
    for (let i = 0; i < count; i++) {
      log.append({ main: ++main, events: [{ ...put, revision: { main, sub: 0 } }] });
    }
    let held = 0;
    while (log.reaches(main - held)) held++;
    return held;
  };
  expect(heldAfter(longCount)).toBe(longCount * unasked.share);
  expect(log.since(2, { currentRevision: main, compactRevision: 0 })).toBeUndefined();
  expect(heldAfter(unasked.revisions)).toBe(longCount);
  expect(heldAfter(1)).toBe(longCount * unasked.share);
});

test.each([
  [1, true],
  [200, false],
])("after a calm, %i blocked watchers miss nothing; from the store: %s", async (count, isRead) => {
  const harness = new StreamHarness();
  const { store, hub, output, stream } = harness;
  const reads = vi.spyOn(store, "pastEventsOf");
  for (let i = 0; i < count; i++) harness.create("a");
  for (let i = 0; i < unasked.revisions; i++) store.put("other", "");
  output.isBlocked = true;
  const first = store.currentRevision + 1;
  for (let i = 0; i < 400; i++) {
    store.put("a", "v".repeat(3_000));
    await harness.settle();
  }
  expect(hub.counters.slowWatchers).toBe(count);
  for (let id = 1; id < count; id++) stream.cancel(BigInt(id));
  output.isBlocked = false;
  stream.drained();
  await harness.settle();
  const events = output.take().flatMap(({ watchId, events }) => (watchId === 0n ? events : []));
  expect(events.map(({ kv }) => kv!.modRevision - first)).toEqual([...Array(400).keys()]);
  expect(reads.mock.calls.length > 0).toBe(isRead);
});
