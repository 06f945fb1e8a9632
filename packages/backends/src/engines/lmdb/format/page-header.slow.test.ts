import { readFileSync, writeFileSync } from "node:fs";
import { scratchDirectory } from "@kvorum/base/testing";
import { collectNow, noise, revisionKey } from "@kvorum/conformance";
import { expect, onTestFinished, test } from "vitest";
import type { Op } from "../../../port/port.ts";
import { dataFile } from "../data-file.ts";
import { engine } from "../engine.ts";
import { BRANCH, HEADER_BYTES, KIND, LEAF, NODE_BYTES, OVERFLOW } from "./page-format.ts";
import { verifyDataFile } from "./test-verify.ts";

const PAGE_BYTES = 4_096;
const CORRUPT = { code: "CORRUPT" };

/** An open store, past its check, in which one page of the revisions' tree is then changed. */
async function damaged(kind: number, change: (page: Buffer) => void) {
  const directory = scratchDirectory("header");
  const store = await engine.open({ directory });
  onTestFinished(() => store.close());
  const ops = Array.from({ length: 300 }, (_, i): Op => {
    return { bucket: "key", key: revisionKey(i, 0), value: noise(i === 7 ? 9_000 : 300, i) };
  });
  await store.commit(ops);
  const file = dataFile(directory, 1);
  const bytes = readFileSync(file);
  const page = Array.from({ length: bytes.length / PAGE_BYTES }, (_, i) =>
    bytes.subarray(i * PAGE_BYTES, (i + 1) * PAGE_BYTES),
  ).find((each, i) => {
    const isOfKind = each.readUInt32LE(0) === i && (each.readUInt16LE(18) & KIND) === kind;
    return isOfKind && (kind !== LEAF || each.includes(revisionKey(150, 0)));
  });
  change(page!);
  writeFileSync(file, bytes, { flag: "r+" });
  return { store, file };
}

test.each([
  ["a leaf's last record", LEAF, -2],
  ["a branch's last child", BRANCH, -2],
  ["the end of a large value, so that other pages would be freed with it", OVERFLOW, 4],
])("no scan passes a header that hides %s", async (_, kind, difference) => {
  const { store } = await damaged(kind, (page) => {
    page.writeUInt16LE(page.readUInt16LE(20) + difference, 20);
  });
  for (const range of [{}, { start: revisionKey(1, 0), end: revisionKey(999, 0) }]) {
    await expect(collectNow(store, "key", range).then(() => "passed")).rejects.toMatchObject(
      CORRUPT,
    );
  }
  await expect(store.defragment(() => {})).rejects.toMatchObject(CORRUPT);
});

test.each([LEAF, BRANCH])("a start finds a page of a future transaction (%#)", async (kind) => {
  const { file } = await damaged(kind, (page) => page.writeUInt8(1, 12));
  expect(() => verifyDataFile(file)).toThrow(expect.objectContaining(CORRUPT));
});

test("a scan finds a large value of a future transaction", async () => {
  const { store } = await damaged(OVERFLOW, (page) => page.writeUInt8(1, 12));
  await expect(collectNow(store, "key").then(() => "passed")).rejects.toMatchObject(CORRUPT);
});

test("a raised key of a branch does not cut a range short", async () => {
  let end: Buffer | undefined;
  const { store } = await damaged(BRANCH, (page) => {
    const keyAt = HEADER_BYTES + page.readUInt16LE(HEADER_BYTES + 2 * 5) + NODE_BYTES;
    end = revisionKey(page.readUInt32BE(keyAt + 4) + 2, 0);
    end.copy(page, keyAt);
  });
  await expect(collectNow(store, "key", { end }).then(() => "passed")).rejects.toMatchObject(
    CORRUPT,
  );
});

test("a whole scan finds a leaf that is intact, but lacks a record", async () => {
  // As its older copy would be. The record that was put last lies lowest.
  const { store } = await damaged(LEAF, (page) => {
    const lower = page.readUInt16LE(20) - 2;
    page.writeUInt16LE(lower, 20);
    page.writeUInt16LE(page.readUInt16LE(HEADER_BYTES + lower - 2), 22);
  });
  await expect(collectNow(store, "key").then(() => "passed")).rejects.toThrow(
    "the number of records",
  );
});
