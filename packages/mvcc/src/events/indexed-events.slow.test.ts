import { ApiError } from "@kvorum/api";
import { bytesToLatin1, createPrng } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { afterEach, expect, test, vi } from "vitest";
import type { KeyRange } from "../key-index/packed/key-tree.ts";
import { keyAfter } from "../key-index/tree-index.ts";
import { limits } from "../limits.ts";
import type { Store } from "../store.ts";
import { toKeyRange } from "../store-state.ts";
import { type OpenedStore, openStore, UNTIMED } from "../testing/open-store.ts";
import { RandomRequests } from "../testing/random-requests.ts";
import { deleteOf, op, plainEvent, putOf, txnOf } from "../testing/requests.ts";
import type { PastEvents, StoreEvent } from "../types.ts";

const RARE = { start: "rare/", end: "rare0" };
let opened: OpenedStore;

afterEach(() => opened.close());

/** Revisions of a key below all others of these tests. */
function pass(revisions: number): void {
  for (let i = 0; i < revisions; i++) opened.store.put(putOf("!", ""));
}

function eventsOf({ revisions }: PastEvents): StoreEvent[] {
  return revisions.flatMap(({ events }) => events);
}

/** What a scan finds of the range in `[from, to)`. */
async function scanned(store: Store, { start, end }: KeyRange, from: number, to: number) {
  const events: StoreEvent[] = [];
  for (let next = from; next < to;) {
    const past = await store.pastEvents(next, to - next);
    events.push(...eventsOf(past));
    next = past.next;
  }
  return events
    .filter(({ key, revision }) => revision.main < to && key >= start && !(key >= end!))
    .map(plainEvent);
}

/** @returns the events of each read, up to the present */
async function readAll(range: KeyRange, from: number): Promise<number[]> {
  const { store } = opened;
  const counts: number[] = [];
  for (let next = from; next <= store.currentRevision;) {
    const past = store.pastEventsOf(range, next)!;
    expect(eventsOf(past).map(plainEvent)).toEqual(await scanned(store, range, next, past.next));
    counts.push(eventsOf(past).length);
    next = past.next;
  }
  return counts;
}

test.each([1, 2, 3, 4])("finds what a scan finds, seed %i", async (seed) => {
  const random = new RandomRequests(createPrng(seed));
  opened = await openStore(UNTIMED);
  for (const lease of [1n, -2n]) opened.leases.grant(lease);
  let found = 0;
  for (let step = 0; step < 300; step++) {
    const oldest = Math.max(1, opened.store.compactRevision);
    const revisionBehind = () => oldest + 1 + random.below(opened.store.currentRevision - oldest);
    pass(10 + random.below(20));
    try {
      opened.store.txn(random.txn(opened.store.currentRevision));
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
    }
    const luck = random.below(50);
    if (luck === 0) await opened.store.compact(revisionBehind()).done;
    else if (luck === 1) {
      await opened.close();
      opened = await openStore({ ...UNTIMED, disk: opened.disk, leases: opened.leases });
    } else {
      const { key, rangeEnd } = random.keys();
      const one = { start: bytesToLatin1(key), end: keyAfter(bytesToLatin1(key)) };
      const range = rangeEnd.length === 0 ? one : toKeyRange(key, rangeEnd);
      const from = revisionBehind();
      const past = opened.store.pastEventsOf(range, from);
      if (past === undefined) continue;
      const events = eventsOf(past).map(plainEvent);
      expect(past.next).toBe(opened.store.currentRevision + 1);
      expect(events).toEqual(await scanned(opened.store, range, from, past.next));
      found += events.length;
    }
  }
  expect(found).toBeGreaterThan(300);
});

test("reads the records of the range and no others", async () => {
  opened = await openStore({ store: { valueCacheBytes: 0 } });
  for (const key of ["rare/b", "rare/a", "rare/b"]) {
    opened.store.put(putOf(key, "v"));
    pass(1_000);
  }
  await opened.buffered.flush();
  opened.store.releaseCaches();
  const get = vi.spyOn(opened.backend, "get");
  const past = opened.store.pastEventsOf(RARE, 1)!;
  expect(eventsOf(past).map(({ key }) => key)).toEqual(["rare/b", "rare/a", "rare/b"]);
  expect(get).toHaveBeenCalledTimes(3);
});

test.each([
  ["one key", () => "rare/a"],
  ["ascending keys", (i: number) => `rare/${10_000 + i}`],
  ["descending keys", (i: number) => `rare/${20_000 - i}`],
])("ends before the revision that makes too many events, of %s", async (_, keyOf) => {
  opened = await openStore(UNTIMED);
  for (let i = 0; i < 1_200; i++) {
    const key = keyOf(i);
    const put = op.put(putOf(key, "v"));
    opened.store.txn(txnOf([put, op.delete(deleteOf({ key })), put]));
    pass(15);
  }
  expect(await readAll(RARE, 2)).toEqual([999, 999, 999, 603]);
});

test("ends behind the revision that fills a response", async () => {
  opened = await openStore(UNTIMED);
  const value = "v".repeat(0.4 * limits.indexedBytesMax);
  for (let i = 0; i < 3; i++) {
    opened.store.txn(txnOf([op.put(putOf("rare/a", value)), op.put(putOf("rare/b", value))]));
    pass(20);
  }
  expect(await readAll(RARE, 2)).toEqual([4, 2]);
});

test("ends early, with a whole revision, when its records keep it waiting", async () => {
  let looks = 0;
  const nextMs = () => limits.rangeStallMs * looks++;
  opened = await openStore({ store: { clock: { ...nodeClock, nowMs: nextMs } } });
  for (let i = 0; i < 20; i++) {
    opened.store.txn(txnOf([..."abcdefg"].map((name) => op.put(putOf(`rare/${name}`, "v")))));
    pass(40);
  }
  expect(await readAll(RARE, 2)).toEqual([56, 56, 28]);
});

test("goes up to a revision of many events, and leaves that to a scan", async () => {
  opened = await openStore(UNTIMED);
  const { store } = opened;
  for (let i = 0; i < 3 * limits.indexedEventsMax; i++) store.put(putOf(`rare/${i}`, ""));
  const from = store.currentRevision + 1;
  pass(500);
  const { revision } = store.deleteRange(deleteOf({ key: RARE.start, rangeEnd: RARE.end }));
  pass(20_000);
  expect(store.pastEventsOf(RARE, from)).toEqual({ revisions: [], next: revision });
  expect(store.pastEventsOf(RARE, revision)).toBeUndefined();
  expect(await readAll(RARE, revision + 1)).toEqual([0]);
});

test("leaves to a scan what has most of the changes, or many keys for a few revisions", async () => {
  opened = await openStore(UNTIMED);
  const { store } = opened;
  for (let i = 0; i < 1_000; i++) store.put(putOf(`rare/${i}`, ""));
  pass(1_000);
  expect(store.pastEventsOf(RARE, 2)).toBeUndefined();
  expect(store.pastEventsOf(RARE, store.currentRevision - 10)).toBeUndefined();
  expect(store.pastEventsOf(RARE, store.currentRevision - 100)?.revisions).toEqual([]);
});

test("leaves the compacted revision to a scan", async () => {
  opened = await openStore(UNTIMED);
  const { store } = opened;
  const key = "rare/a";
  const { revision } = store.txn(txnOf([op.put(putOf(key, "v")), op.delete(deleteOf({ key }))]));
  pass(100);
  await store.compact(revision).done;
  expect(store.pastEventsOf(RARE, revision)).toBeUndefined();
  expect(await readAll(RARE, revision + 1)).toEqual([0]);
});
