import { expect, test } from "vitest";
import { memberCalled } from "./ids.ts";

const members = [
  { ID: 0xa1n, name: "db" },
  { ID: 0xa2n, name: "db" },
  { ID: 0xa3n, name: "a1" },
  { ID: 0xa4n, name: "b" },
  { ID: 0xa5n, name: "west" },
  { ID: 0xa6n, name: "" },
];

test.each([
  ["a name", "west", 0xa5n],
  ["a name that looks like an id", "b", 0xa4n],
  ["an id that is also another member's name", "a1", 0xa1n],
  ["an id that no member has", "ff", 0xffn],
])("a member is called by %s", (_, word, id) => {
  expect(memberCalled(word, members)).toBe(id);
});

test("an ambiguous or unknown name is refused, with the ids to choose from", () => {
  expect(() => memberCalled("db", members)).toThrow('named "db": give one of a1, a2');
  expect(() => memberCalled("east", members)).toThrow(/"east": .*a5 "west", a6 unstarted$/);
});
