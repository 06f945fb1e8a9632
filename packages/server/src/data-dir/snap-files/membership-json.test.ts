import { expect, test } from "vitest";
import { decodeMembership } from "./membership-json.ts";

function snapshotWith(keys: object): Buffer {
  const Children = { 1: { Path: "/1", Children: { net: { Path: "/1/net", Children: keys } } } };
  return Buffer.from(JSON.stringify({ Root: { Path: "/", Children } }));
}

test("a snapshot with keys of the v2 API is refused, one with their empty directories is not", () => {
  const key = { Path: "/1/net/a", Value: "", Children: null };
  expect(() => decodeMembership(snapshotWith({ a: key }))).toThrow('such as "/net/a"');
  expect(decodeMembership(snapshotWith({})).members).toEqual([]);
});
