import { expect, test } from "vitest";
import { EntryTable } from "./entry-table.ts";

const revisionOf = (main: number) => ({ main, sub: 3, created: main - 1, version: 2 });

test.each([2, 2 ** 31 - 9, 2 ** 52])("keeps revisions from %d on in each form", (first) => {
  const table = new EntryTable();
  const wanted = Array.from({ length: 9_000 }, (_, i) => {
    const main = first + i;
    return i % 3 === 0 ? { main, sub: 0, created: main, version: 1 } : revisionOf(main);
  });
  const handles = wanted.map((one, i) => table.add(undefined, one, i % 3 === 2 ? 7n : 0n));
  const found = handles.map((handle, i) => {
    const into = revisionOf(0);
    return !table.find(handle, first + i - 1, into) && table.find(handle, first + i, into) && into;
  });
  expect(found).toEqual(wanted);
  for (const count of [0, 4_000, 9_000]) {
    expect(handles.filter((handle) => table.exists(handle, first + count - 1))).toHaveLength(count);
  }
  expect(handles.filter((handle) => handle >= 0)).toHaveLength(3_000);
  const leases = handles.map((handle) => table.leaseOf(handle));
  expect(leases).toEqual(wanted.map((_, i) => (i % 3 === 2 ? 7n : 0n)));
});

test.each([-(2n ** 63n), 2n ** 63n - 1n])(
  "does not pass lease %d on to a later key in the same row",
  (lease) => {
    const table = new EntryTable();
    const handle = table.add(undefined, revisionOf(11), lease);
    expect(table.leaseOf(handle)).toBe(lease);
    table.free(handle);
    expect(table.add(undefined, revisionOf(12), 0n)).toBe(handle);
    expect(table.leaseOf(handle)).toBe(0n);
  },
);
