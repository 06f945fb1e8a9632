import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { messageOf } from "./message-of.ts";

test("an error of another realm is described by its message", () => {
  expect([runInNewContext("new Error('a')"), new Error("b"), 3].map(messageOf)).toEqual([
    "a",
    "b",
    "3",
  ]);
});

test("an AggregateError without a message is described by those of its errors", () => {
  const parts = [new Error("connect ECONNREFUSED ::1"), new Error("connect ETIMEDOUT")];
  expect(messageOf(new AggregateError(parts))).toBe("connect ECONNREFUSED ::1; connect ETIMEDOUT");
  expect(messageOf(new AggregateError(parts, "all"))).toBe("all");
});
