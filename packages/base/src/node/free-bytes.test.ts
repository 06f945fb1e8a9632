import type { StatsFs } from "node:fs";
import { expect, test } from "vitest";
import { freeBytesAt } from "./free-bytes.ts";

const MIB = 1 << 20;

test.each([
  ["large blocks", { bsize: MIB, frsize: MIB }, 10 * MIB],
  ["writes larger than its blocks", { bsize: MIB, frsize: 512 }, 5_120],
  ["no figures", { bsize: 512, blocks: 0, bavail: 0 }, undefined],
])("the free bytes of a file system with %s", async (_, figures, bytes) => {
  const ask = async () => ({ blocks: 20, bavail: 10, ...figures }) as StatsFs;
  expect(await freeBytesAt("/data", ask)).toBe(bytes);
});

test("they are unknown without statfs, but a missing path is an error", async () => {
  const ask = () => Promise.reject(Object.assign(new Error(), { code: "ENOSYS" }));
  expect(await freeBytesAt("/data", ask)).toBeUndefined();
  await expect(freeBytesAt("/no/such/path")).rejects.toMatchObject({ code: "ENOENT" });
});
