import { constants } from "node:os";
import { getSystemErrorName } from "node:util";
import { expect, test } from "vitest";
import { systemCode } from "./system-code.ts";

test.each(["ENOSPC", "EDQUOT", "ESTALE"] as const)(
  "%s has its name, whatever Node calls it",
  (name) => {
    const errno = -constants.errno[name];
    const error = Object.assign(new Error("failed"), { errno, code: getSystemErrorName(errno) });
    expect(systemCode(error)).toBe(name);
  },
);

test("other errors have none", () => {
  const others = [new Error("a"), Object.assign(new Error("b"), { code: "LEVEL_LOCKED" }), "c"];
  expect(others.map(systemCode)).toEqual([undefined, undefined, undefined]);
});
