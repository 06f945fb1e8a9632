import { expect, test } from "vitest";
import { WalPages } from "./verify-wal.ts";

/** @param frames each a page, and the pages of the store where it ends a commit */
function lastPageOfFile(pageBytes: number, frames: (readonly [number, number])[]) {
  const pages = new WalPages(pageBytes);
  for (const [page, pageCount] of frames) pages.add(page, pageCount);
  return pages.lastPageOfFile();
}

test("the journal has all pages behind the last one that only the file has", () => {
  expect(lastPageOfFile(4096, [])).toBeUndefined();
  expect(lastPageOfFile(4096, [[2, 0]])).toBeUndefined();
  expect(lastPageOfFile(4096, [[2, 5]])).toBe(5);
  expect(
    lastPageOfFile(
      4096,
      [2, 4, 5, 6].map((page) => [page, page === 6 ? 6 : 0]),
    ),
  ).toBe(3);
  // The store became smaller with its last commit.
  expect(
    lastPageOfFile(
      4096,
      [3, 6, 4].map((page) => [page, page === 4 ? 4 : 6]),
    ),
  ).toBe(2);
});

test("frames without a commit don't count", () => {
  const frames = [5, 6, 4].map((page) => [page, page === 6 ? 6 : 0] as const);
  expect(lastPageOfFile(4096, frames)).toBe(4);
});

test("the first page stays, and the page that SQLite locks is never in the journal", () => {
  expect(
    lastPageOfFile(
      4096,
      [1, 2].map((page) => [page, 2]),
    ),
  ).toBe(1);
  const lockPage = 262_145;
  const around = [lockPage - 1, lockPage + 1].map((page) => [page, lockPage + 1] as const);
  expect(lastPageOfFile(4096, around)).toBe(lockPage - 2);
});
