import { authpb } from "@kvorum/api";
import { utf8 } from "@kvorum/base";
import { expect, test } from "vitest";
import { authCommands } from "./auth-commands.ts";

const latin1 = (text: string) => Buffer.from(text, "latin1");

test.each([
  ["a", "", "kvorumctl role grant-permission r write a"],
  ["a", "b", "kvorumctl role grant-permission --prefix r write a"],
  ["a", "c", "kvorumctl role grant-permission r write a c"],
  ["\0", "\0", "kvorumctl role grant-permission --from-key r write ''"],
  ["-$(id)'\\", "", String.raw`kvorumctl role grant-permission -- r write '-$(id)'\''\'`],
  ["a\n\x1b\xff", "", String.raw`# kvorumctl role grant-permission "r" "write" "a\n\x1b\xff"`],
])("a permission for %j to %j", (key, rangeEnd, expected) => {
  const keyPermission = [{ permType: 1, key: latin1(key), rangeEnd: latin1(rangeEnd) }];
  const roles = [authpb.Role.fromPartial({ name: utf8("r"), keyPermission })];
  expect(authCommands({ users: [], roles })).toEqual(["kvorumctl role add r", expected]);
});

test("root exists already, and no part of a name becomes a password", () => {
  const users = [
    { name: utf8("root"), roles: ["r", "root"] },
    { name: utf8("a:b") },
    { name: utf8("cn:c"), options: { noPassword: true } },
  ].map((user) => authpb.User.fromPartial(user));
  expect(authCommands({ users, roles: [] })).toEqual([
    "kvorumctl user grant-role root r",
    "# kvorumctl user add --new-user-password PASSWORD a:b",
    "kvorumctl user add --no-password cn:c",
  ]);
});
