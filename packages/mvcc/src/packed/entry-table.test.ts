import { expect, test } from "vitest";
import { KeyIndex } from "../key-index.js";
import { EntryTable } from "./entry-table.js";

const revisionOf = (main: number) => ({ main, sub: 3, created: main - 1, version: 2 });

test.each([2, 2 ** 31 - 9, 2 ** 52])("keeps revisions from %d on in each form", (first) => {
  const table = new EntryTable();
  const wanted = Array.from({ length: 9_000 }, (_, i) => {
    const main = first + i;
    return i % 3 === 0 ? { main, sub: 0, created: main, version: 1 } : revisionOf(main);
  });
  const handles = wanted.map((one, i) => table.add(new KeyIndex("a", one, i % 3 === 2 ? 7n : 0n)));
  const found = handles.map((handle, i) => {
    const into = revisionOf(0);
    return !table.find(handle, first + i - 1, into) && table.find(handle, first + i, into) && into;
  });
  expect(found).toEqual(wanted);
  for (const count of [0, 4_000, 9_000]) {
    expect(handles.filter((handle) => table.exists(handle, first + count - 1))).toHaveLength(count);
  }
  expect(handles.filter((handle) => table.object(handle) !== undefined)).toEqual([]);
  const leases = handles.map((handle) => table.unpack("a", handle).lease);
  expect(leases).toEqual(wanted.map((_, i) => (i % 3 === 2 ? 7n : 0n)));
});

test.each([-(2n ** 63n), 2n ** 63n - 1n])("leaves lease %d to no later key of its row", (lease) => {
  const table = new EntryTable();
  const handle = table.add(new KeyIndex("a", revisionOf(11), lease));
  expect(table.leaseOf(handle)).toBe(lease);
  table.free(handle);
  expect(table.add(new KeyIndex("b", revisionOf(12), 0n))).toBe(handle);
  expect(table.leaseOf(handle)).toBe(0n);
});

test.each(["add", "addObject"] as const)("uses places again that were freed, for %s", (method) => {
  const table = new EntryTable();
  const add = (main: number) => table[method](new KeyIndex("a", revisionOf(main), 0n));
  const [first, second, third] = [add(11), add(12), add(13)];
  table.free(first);
  table.free(third);
  expect([add(14), add(15)]).toEqual([third, first]);
  const mains = [first, second, third, add(16)].map((handle) => table.unpack("a", handle).main);
  expect(mains).toEqual([15, 12, 14, 16]);
});

test("keeps no object of a deleted key that had one revision", () => {
  const table = new EntryTable();
  const replaced = revisionOf(0);
  const live = [table.add(9), table.add(new KeyIndex("a", revisionOf(11), 7n))];
  const handles = live.map((handle, sub) => table.tombstone(handle, { main: 20, sub }, replaced));
  expect(replaced).toEqual(revisionOf(11));
  const restored = handles.map((handle) => table.add(table.unpack("a", handle)));
  for (const both of [handles, restored]) {
    expect(both.map((handle) => table.object(handle))).toEqual([undefined, undefined]);
    expect(both.map((handle) => table.leaseOf(handle))).toEqual([0n, 0n]);
    expect(both.flatMap((handle) => table.unpack("a", handle).generationsAt(20))).toEqual([
      { created: 9, version: 2, mains: [9, 20], subs: [0, 0], isEnded: true },
      { created: 10, version: 3, mains: [11, 20], subs: [3, 1], isEnded: true },
    ]);
  }
});

test("the rows of deleted keys don't grow while as many go as come", () => {
  const { deleted } = new EntryTable();
  const rows: number[] = [];
  for (let i = 0; i < 50_000; i++) {
    rows.push(deleted.add(revisionOf(5), { main: 6 + i, sub: 0 }));
    if (i >= 3_000) deleted.free(rows[i - 3_000]!);
  }
  expect(Math.max(...rows)).toBeLessThan(10_000);
  expect(rows.slice(-3_000).map((row) => deleted.deletedAt(row))).toEqual(
    Array.from({ length: 3_000 }, (_, i) => 47_006 + i),
  );
});
