import { expect, onTestFinished, test, vi } from "vitest";
import { openStore } from "../testing/open-store.ts";
import { deleteOf, op, plainEvent, putOf, txnOf } from "../testing/requests.ts";
import type { StoreEvent } from "../types.ts";
import { encodeEventField } from "../watch/delivery/wire.ts";

test.each([
  { valueBytes: 100, isScanned: true },
  { valueBytes: 100_000, isScanned: false },
])("past events of $valueBytes bytes are those that watchers were told", async (row) => {
  const { store, buffered, sink, close } = await openStore({ store: { valueCacheBytes: 0 } });
  onTestFinished(close);
  for (let i = 0; i < 30; i++) {
    const put = op.put(putOf(`k${i % 4}`, `${i}`.padEnd(row.valueBytes)));
    store.txn(txnOf([op.delete(deleteOf({ key: `k${(i + 1) % 3}` })), put]));
  }
  await buffered.flush();
  const views = vi.spyOn(buffered, "engineView");
  const events: StoreEvent[] = [];
  for (let from = 2; from <= store.currentRevision;) {
    const { revisions, next } = await store.pastEvents(from, 25);
    events.push(...revisions.flatMap((revision) => revision.events));
    from = next;
  }
  const told = sink.told.flatMap((revision) => revision.events);
  expect(events.map(plainEvent)).toEqual(told.map(plainEvent));
  const wireOf = (all: StoreEvent[]) =>
    Buffer.concat(all.map((one) => encodeEventField(one, undefined)));
  expect(wireOf(events).equals(wireOf(told))).toBe(true);
  expect(views.mock.calls.length > 0).toBe(row.isScanned);
});
