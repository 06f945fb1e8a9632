import { ApiError } from "@kvorum/api";
import { createPrng } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { testSeeds } from "@kvorum/base/testing";
import { expect, onTestFinished, test } from "vitest";
import { REVISION_KEY_BYTES } from "../record/revision-key.ts";
import type { Store } from "../store.ts";
import { FakeLeases, openStore } from "../testing/open-store.ts";
import { RandomRequests } from "../testing/random-requests.ts";
import { recordsOf } from "../testing/records-of.ts";
import { deleteOf, plain, putOf, rangeOf } from "../testing/requests.ts";

const PREFIXES = ["", "a", "a\0", "b", "b/", "b/1", "k", "\x80", "\xff", "\xff\xff"];

/** Counts with a range request, which shares no code with the counts. */
async function recount(store: Store, prefix: string) {
  const { kvs } = await store.range(rangeOf({ key: "\0", rangeEnd: "\0" }));
  const under = recordsOf(kvs).filter((raw) => plain(raw).key.startsWith(prefix));
  const bytes = under.reduce((sum, raw) => sum + REVISION_KEY_BYTES + raw.length, 0);
  return { prefix, keys: under.length, bytes, scan: undefined };
}

test.each(testSeeds(2))("the counts equal a recount after random changes (%d)", async (seed) => {
  const random = new RandomRequests(createPrng(seed));
  const leases = new FakeLeases();
  for (const lease of [1n, -2n]) leases.grant(lease);
  let opened = await openStore({ leases });
  onTestFinished(() => opened.close());
  let prefixes = PREFIXES;
  for (let round = 0; round < 40; round++) {
    const { store } = opened;
    const counts = store.prefixCounts.follow(prefixes);
    for (let i = 0; i < 15; i++) {
      try {
        if (random.chance(55)) store.put(random.put(), false);
        else if (random.chance(60)) store.txn(random.txn(store.currentRevision), false);
        else if (random.chance(50)) store.deleteRange(random.deleteRange(), false);
        else if (random.chance(40)) store.deleteKeys([...leases.keys.get(1n)!].sort());
        else await store.compact(store.currentRevision).done;
      } catch (error) {
        if (!(error instanceof ApiError)) throw error;
      }
    }
    for (const count of counts) {
      await count.scan;
      expect(count).toEqual(await recount(store, count.prefix));
    }
    if (random.chance(30)) prefixes = PREFIXES.filter(() => random.chance(60));
    if (random.chance(85)) continue;
    await opened.close();
    opened = await openStore({ leases, disk: opened.disk });
  }
});

test("a count that begins in a paused write, and takes several turns, misses no change", async () => {
  // Each look at this clock ends a time slice.
  let nowMs = 0;
  const clock = { ...nodeClock, nowMs: () => (nowMs += 1_000) };
  const { store, close } = await openStore({ store: { clock } });
  onTestFinished(close);
  for (let i = 10_000; i < 16_000; i++) store.put(putOf(`k${i}`, "v"), false);
  const write = store.beginDeleteRange(deleteOf({ key: "k10", rangeEnd: "k14" }), false);
  expect(write.runSlice()).toBe(false);
  const [count] = store.prefixCounts.follow(["k"]);
  write.end();
  expect(count!.scan).toBeDefined();
  for (const key of ["k", "k14000", "k15999", "kz"]) store.put(putOf(key, "longer"));
  store.deleteRange(deleteOf({ key: "k15990", rangeEnd: "k15995" }));
  const { done } = store.compact(store.currentRevision);
  await count!.scan;
  expect(count).toEqual(await recount(store, "k"));
  expect(count!.keys).toBe(1_997);
  await done;
});

test("a put's sizes are known before it is applied", async () => {
  const { store, leases, close } = await openStore();
  onTestFinished(close);
  leases.grant(1n << 60n);
  const [count] = store.prefixCounts.follow(["k"]);
  const put = (bytes: number, lease = 0n) => {
    const request = putOf("k", "v".repeat(bytes), { lease });
    const sizes = store.prefixCounts.sizesOf(request);
    expect(sizes.beforeBytes).toBe(count!.bytes);
    store.put(request);
    expect(sizes.afterBytes).toBe(count!.bytes);
    return sizes.keepsSize;
  };
  expect([put(100), put(101), put(101, 1n << 60n), put(102), put(5)]).toEqual([
    false,
    false,
    true,
    false,
    true,
  ]);
  // The revision and the version get a second byte on the way.
  for (let i = 0; i < 130; i++) expect(put(5)).toBe(true);
});
