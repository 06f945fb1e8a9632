import { createPrng } from "@kvorum/base";
import { testSeed } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { ChildPages } from "./child-pages.ts";
import { FIRST_DATA_PAGE, PAGE_HEADER_BYTES } from "./format.ts";
import { PageReader } from "./page-reader.ts";
import { readBoltFile } from "./read.ts";
import {
  collectBytes,
  collectRecords,
  memoryFile,
  type Records,
  sourceOf,
} from "./test-support.ts";
import { writeBoltFile } from "./write.ts";

const PAGE_SIZE = 512;

function countedFile(bytes: Buffer) {
  const file = memoryFile(bytes);
  const counts = { reads: 0, bytes: 0 };
  const read = (into: Uint8Array, position: number) => {
    counts.reads++;
    counts.bytes += into.length;
    return file.read(into, position);
  };
  return { file: { ...file, read }, counts };
}

/** Pages of these lengths, one behind the other. */
function pagesOf(lengths: readonly number[]) {
  const pages = lengths.map((length, i) => {
    const page = Buffer.alloc(length * PAGE_SIZE, `${i} `);
    page.writeUInt32LE(length - 1, PAGE_HEADER_BYTES - 4);
    return page;
  });
  const byId = new Map<number, Buffer>();
  let pageCount = FIRST_DATA_PAGE;
  for (const page of pages) {
    byId.set(pageCount, page);
    pageCount += page.length / PAGE_SIZE;
  }
  const { file, counts } = countedFile(
    Buffer.concat([Buffer.alloc(FIRST_DATA_PAGE * PAGE_SIZE), ...pages]),
  );
  return { byId, counts, reader: new PageReader(file, { pageSize: PAGE_SIZE, pageCount }) };
}

test("children of any length come whole and in their order, wherever they lie", async () => {
  const prng = createPrng(testSeed());
  const lengths = Array.from({ length: 600 }, () => 1 + prng.below(2 ** prng.below(11)));
  const { byId, reader } = pagesOf(lengths);
  const places = [...byId.keys(), 0, reader.pageCount];
  const ids = Array.from({ length: 500 }, () => places[prng.below(places.length)]!);
  const children = new ChildPages(reader, ids);
  for (const id of ids) {
    const page = byId.get(id);
    if (page === undefined)
      await expect(async () => children.next()).rejects.toThrow("out of bounds");
    else expect((await children.next()).equals(page), `page ${id}`).toBe(true);
  }
});

test("of very long pages only the beginnings are read ahead", async () => {
  const { byId, counts, reader } = pagesOf(Array(20).fill(2_000));
  const first = await new ChildPages(reader, [...byId.keys()]).next();
  expect(counts.bytes).toBeLessThan(2 * first.length);
});

test("a file of long records is read in large pieces", async () => {
  const key: Records = Array.from({ length: 3_000 }, (_, i) => [
    Buffer.from(`${10_000 + i}`),
    Buffer.alloc(9_000, `${i}`),
  ]);
  const bytes = await collectBytes(await writeBoltFile(sourceOf({ key })));
  const { file, counts } = countedFile(bytes);
  const records = await collectRecords((await readBoltFile(file)).scan("key"));
  expect(records).toHaveLength(key.length);
  expect(bytes.length / counts.reads).toBeGreaterThan(150_000);
});
