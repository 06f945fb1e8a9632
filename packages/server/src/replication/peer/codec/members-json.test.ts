import { expect, test } from "vitest";
import { parseMembers } from "./members-json.ts";

test.each(['"x"', '""', '"-1"', '"0x10"', "18446744073709551616"])("the id %s is refused", (id) => {
  expect(() => parseMembers(`[{"id":${id}}]`)).toThrow("a member without an id");
});

test("the largest id keeps all its digits", () => {
  expect(parseMembers('[{"id":18446744073709551615}]')[0]?.id).toBe(2n ** 64n - 1n);
});
