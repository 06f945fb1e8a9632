import type { StatsFs } from "node:fs";
import { expect, test } from "vitest";
import { freeBytesAt } from "./free-bytes.ts";

const FUSE = 0x6573_5546;
const MIB = 1 << 20;

test.each([
  ["large blocks", { type: 0x6969, bsize: MIB }, 10 * MIB],
  ["writes larger than its blocks", { type: FUSE, bsize: MIB, frsize: 512 }, 5_120],
  ["the same in Node 26.0", { type: FUSE, bsize: MIB }, 40_960],
  ["no figures", { type: FUSE, bsize: 512, blocks: 0, bavail: 0 }, undefined],
])("the free bytes of a file system with %s", async (_, figures, bytes) => {
  const ask = async () => ({ blocks: 20, bavail: 10, ...figures }) as StatsFs;
  expect(await freeBytesAt("/data", ask)).toBe(bytes);
});

test("they are unknown without statfs, but a missing path is an error", async () => {
  const ask = () => Promise.reject(Object.assign(new Error(), { code: "ENOSYS" }));
  expect(await freeBytesAt("/data", ask)).toBeUndefined();
  await expect(freeBytesAt("/no/such/path")).rejects.toMatchObject({ code: "ENOENT" });
});
