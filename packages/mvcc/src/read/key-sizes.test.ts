import { expect, onTestFinished, test } from "vitest";
import type { KeyRange } from "../key-index/packed/key-tree.ts";
import { openStore, UNTIMED } from "../testing/open-store.ts";
import { deleteOf, putOf } from "../testing/requests.ts";
import type { KeySizes } from "./key-sizes.ts";

const ALL = [{ start: "", end: undefined }];

async function open() {
  const opened = await openStore(UNTIMED);
  onTestFinished(opened.close);
  const scan = async (ranges: KeyRange[] = ALL, reader = { cancelled: false }) => {
    const found: [string, KeySizes][] = [];
    await opened.store.visitKeySizes(ranges, (key, of) => found.push([key, { ...of }]), reader);
    return found;
  };
  return { ...opened, scan };
}

test("past revisions are what a compaction frees, and no record is read", async () => {
  const { store, buffered, scan } = await open();
  for (const key of ["a", "b", "b", "c", "d"]) store.put(putOf(key, "x".repeat(100)));
  store.deleteRange(deleteOf({ key: "c" }));
  store.put(putOf("e", ""));
  const { cacheHits, cacheMisses } = store.stat();
  const found = await scan();
  expect(store.stat()).toMatchObject({ cacheHits, cacheMisses });
  expect(found.map(([key, { revisions }]) => key + revisions).join()).toBe("a1,b2,c2,d1,e1");
  const sum = (field: keyof KeySizes) => found.reduce((bytes, [, of]) => bytes + of[field], 0);
  expect(sum("liveBytes") + sum("historyBytes")).toBe(buffered.sizes.heldBytes);
  await store.compact(store.currentRevision).done;
  expect(sum("liveBytes")).toBe(buffered.sizes.heldBytes);
  const ranges = [
    { start: "a", end: "b" },
    { start: "d", end: "e" },
  ];
  expect((await scan(ranges)).map(([key]) => key)).toEqual(["a", "d"]);
});

test("a scan yields inside a long revision list, sees one revision, and ends with its reader", async () => {
  const { store, scan } = await open();
  for (let i = 0; i < 20_000; i++) store.put(putOf("hot", "v"), false);
  for (let i = 0; i < 1_000; i++) store.put(putOf(`k${i}`, "v"), false);
  expect(await scan(ALL, { cancelled: true })).toEqual([]);
  const before = await scan();
  expect([before.length, before[0]![1].revisions]).toEqual([1_001, 20_000]);
  const during = scan();
  store.put(putOf("hot", "later"));
  store.put(putOf("new", "later"));
  store.deleteRange(deleteOf({ key: "k", rangeEnd: "l" }));
  const { done } = store.compact(store.currentRevision);
  expect(await during).toEqual(before);
  await done;
});
