import { etcdserverpb } from "@kvorum/api";
import { beforeEach, expect, it, vi } from "vitest";
import { limits } from "../../limits.ts";
import { watchLimits } from "../limits.ts";
import { StreamHarness } from "../testing/stream-harness.ts";

const KEYS = 600;
const keys = Array.from({ length: KEYS }, (_, i) => `k${String(i).padStart(3, "0")}`);
const ALL = { rangeEnd: "l", prevKv: true };

let harness: StreamHarness;
/** Old values that were read and had not been fetched. */
let unfetched: string[];

const fetched = () => harness.store.fetched.flat().map(({ key, main }) => `${key}@${main}`);

beforeEach(() => {
  harness = new StreamHarness();
  const { store } = harness;
  store.apply(keys.map((key) => ({ type: "put", key, value: "v".repeat(10_000) })));
  store.isCold = true;
  unfetched = [];
  vi.spyOn(store, "keyValueAt").mockImplementation((key, main) => {
    if (!fetched().includes(`${key}@${main}`)) unfetched.push(key);
    return store.keyValueEver(key, main);
  });
});

it("keys that will change are prefetched if a watcher wants their previous values", () => {
  harness.create("k001", { prevKv: true });
  harness.create("k1", { rangeEnd: "k2", prevKv: true });
  harness.create("k2", { rangeEnd: "k3" });
  harness.hub.readAhead(["k000", "k001", "k100", "k200"]);
  expect(harness.store.fetched).toHaveLength(1);
  expect(fetched()).toEqual(["k001@2", "k100@2"]);
  harness.stream.cancel(1n);
  harness.hub.readAhead(["k100"]);
  expect(harness.store.fetched).toHaveLength(1);
});

it("the number of prefetched keys is limited", () => {
  harness.create("k", ALL);
  harness.hub.readAhead([...keys, ...keys]);
  expect(fetched()).toHaveLength(watchLimits.keysAheadMax);
});

it("keys are not prefetched while nobody watches, or the store is in memory", () => {
  const iterate = vi.fn(() => keys.values());
  harness.hub.readAhead({ [Symbol.iterator]: iterate });
  harness.create("k", ALL);
  harness.store.isCold = false;
  harness.hub.readAhead({ [Symbol.iterator]: iterate });
  expect(iterate).not.toHaveBeenCalled();
});

it("previous values of a long revision are fetched in groups, once for all kinds of watchers", async () => {
  const { NOPUT } = etcdserverpb.WatchCreateRequest_FilterType;
  harness.create("k", ALL);
  harness.create("k", { ...ALL, filters: [NOPUT] });
  harness.store.apply(keys.map((key) => ({ type: "delete", key })));
  await harness.settle();
  const { readAheadRecords: most } = limits;
  expect(harness.store.fetched.map(({ length }) => length)).toEqual([most, most, KEYS - 2 * most]);
  expect(unfetched).toEqual([]);
  const events = harness.output.take().flatMap((response) => response.events);
  expect(events.filter(({ prevKv }) => prevKv?.value.length === 10_000)).toHaveLength(2 * KEYS);
});

it("previous values of past events are fetched once, whichever response has them", async () => {
  for (const key of keys) harness.store.put(key, "new");
  harness.create("k", { ...ALL, startRevision: 2 });
  expect((await harness.sent()).length).toBeGreaterThan(5);
  expect(fetched()).toEqual(keys.map((key, i) => `${key}@${i + 2}`));
  expect(harness.store.fetched.length).toBeLessThan(10);
  expect(unfetched).toEqual([]);
});

it("no previous value is fetched for a watcher that wants none", async () => {
  harness.create("k", { rangeEnd: "l" });
  harness.store.apply(keys.map((key) => ({ type: "delete", key })));
  harness.create("k", { rangeEnd: "l", startRevision: 2 });
  expect(await harness.sent()).not.toEqual([]);
  expect(fetched()).toEqual([]);
});
