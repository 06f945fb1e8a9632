import { runInNewContext } from "node:vm";
import { expect, test } from "vitest";
import { messageOf } from "./message-of.js";

test("an error of another realm is told by its message", () => {
  expect([runInNewContext("new Error('a')"), new Error("b"), 3].map(messageOf)).toEqual([
    "a",
    "b",
    "3",
  ]);
});
