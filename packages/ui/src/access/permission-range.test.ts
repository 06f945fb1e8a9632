import { expect, test } from "vitest";
import { bytesToBase64, NO_END } from "../api/bytes.ts";
import { mergeRanges, rangeOfPermission, rangeText } from "./permission-range.ts";

const permission = (key: string, end = "") =>
  rangeOfPermission({ key: bytesToBase64(key), range_end: bytesToBase64(end) });

test("a permission says which keys it is for", () => {
  expect(rangeText(permission("a"))).toBe("the key a");
  expect(rangeText(permission("/a/", "/a0"))).toBe("keys that begin with /a/");
  expect(rangeText(permission("\0", "\0"))).toBe("all keys");
  expect(rangeText(permission("b", "\0"))).toBe("b and all keys after it");
  expect(rangeText(permission("a", "x"))).toBe("a up to x");
});

test("ranges that overlap are one", () => {
  const ranges = [
    permission("m", "p"),
    permission("a", "c"),
    permission("b", "d"),
    permission("b"),
  ];
  expect(mergeRanges(ranges)).toEqual([
    { start: "a", end: "d" },
    { start: "m", end: "p" },
  ]);
  expect(mergeRanges([permission("a", "\0"), permission("b", "c")])).toEqual([
    { start: "a", end: NO_END },
  ]);
});
