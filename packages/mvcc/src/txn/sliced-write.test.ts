import { nodeClock } from "@kvorum/base/node";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { limits } from "../limits.ts";
import type { Store } from "../store.ts";
import { openStore } from "../testing/open-store.ts";
import { deleteOf, op, putOf, txnOf } from "../testing/requests.ts";
import type { WatchSource } from "../types.ts";
import { FakeOutput } from "../watch/testing/fake-output.ts";
import { createRequest, testHeader } from "../watch/testing/requests.ts";
import { WatchHub } from "../watch/watch-hub.ts";

const KEYS = ["a", "b", "c", "d", "e"];

beforeEach(() => {
  vi.spyOn(limits, "writeStepUnits", "get").mockReturnValue(limits.rangeFetchUnits as never);
  vi.spyOn(limits, "writeSliceSteps", "get").mockReturnValue(1 as never);
});
afterEach(() => void vi.restoreAllMocks());

/** A store that has `KEYS`. `watch` returns a function that lists the keys of the events so far. */
async function openWatched() {
  let store: Store | undefined;
  const source = {
    get currentRevision() {
      return store!.currentRevision;
    },
  } as WatchSource;
  const hub = new WatchHub({ source, clock: nodeClock, header: testHeader });
  const opened = await openStore({ store: { watchSink: hub } });
  store = opened.store;
  store.txn(txnOf(KEYS.map((key) => op.put(putOf(key, "")))));
  const watch = (key: string, rangeEnd = "") => {
    const output = new FakeOutput({ form: "single" });
    const stream = hub.openStream({ output, fragmentBytes: 2 ** 20, progressIntervalMs: 1_000 });
    stream.create(createRequest(key, { rangeEnd }));
    return () => {
      stream.flush();
      return output.responses.flatMap(({ events }) =>
        events.map(({ kv }) => String.fromCharCode(...kv!.key)),
      );
    };
  };
  return { ...opened, watch };
}

test.each([
  { watched: "nothing", eventsMax: 100 },
  { watched: "a key", eventsMax: 100 },
  { watched: "a key", eventsMax: 1 },
])(
  "a watcher from between any two slices gets all events: $watched watched, $eventsMax kept",
  async ({ watched, eventsMax }) => {
    vi.spyOn(limits, "wholeRevisionEventsMax", "get").mockReturnValue(eventsMax as never);
    for (let slices = 1; ; slices++) {
      const { store, watch, close } = await openWatched();
      if (watched === "a key") watch("c");
      const write = store.beginDeleteRange(deleteOf({ key: "a", rangeEnd: "z" }));
      let isReady = false;
      for (let i = 0; i < slices; i++) isReady = write.runSlice();
      const seen = watch("a", "z");
      while (!write.runSlice());
      expect(seen()).toEqual([]);
      write.end();
      expect(seen(), `after ${slices} slices`).toEqual(KEYS);
      await close();
      if (isReady) break;
    }
  },
);

test("a new watcher after every slice can't keep a write from ending", async () => {
  const { store, watch, close } = await openWatched();
  const write = store.beginDeleteRange(deleteOf({ key: "a", rangeEnd: "z" }));
  const seen = [];
  while (!write.runSlice() && seen.length < 100) seen.push(watch("e"));
  write.end();
  expect(seen.length).toBeLessThan(100);
  for (const keys of seen) expect(keys()).toEqual(["e"]);
  await close();
});

test("a flush waits for the end of a paused write, and then commits all of it", async () => {
  const { store, buffered, close } = await openWatched();
  await buffered.flush();
  const write = store.beginDeleteRange(deleteOf({ key: "a", rangeEnd: "z" }));
  expect(write.runSlice()).toBe(false);
  const flushed = buffered.flush();
  await new Promise(setImmediate);
  expect(buffered.unsettled().map(({ recordCount }) => recordCount)).toEqual([1]);
  expect(() => store.put(putOf("a", ""))).toThrow("only after the previous one has ended");
  write.end();
  await flushed;
  expect(store.stat()).toMatchObject({ currentRevision: 3, committedRevision: 3, keys: 0 });
  await close();
});
