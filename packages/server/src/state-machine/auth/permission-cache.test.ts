import { authpb } from "@kvorum/api";
import { SimulatedClock, utf8 } from "@kvorum/base";
import { expect, test } from "vitest";
import { openContent } from "../../testing/open-content.ts";
import { PermissionCache } from "./permission-cache.ts";

test("a change renews the permissions that it concerns, once for users with the same roles", async () => {
  const { records } = (await openContent(new SimulatedClock())).auth;
  const cache = new PermissionCache(records);
  const putRole = (name: string, key: string) => {
    const permission = authpb.Permission.create({ key: utf8(key) });
    records.putRole({ name: utf8(name), keyPermission: [permission] });
    records.bumpRevision();
  };
  const putUser = (name: string, roles: string[]) => {
    records.putUser(authpb.User.create({ name: utf8(name), roles }));
    records.bumpRevision();
  };
  const of = (name: string) => cache.of(records.user(name)!);
  const readable = (name: string) =>
    ["a", "b", "c"].filter((key) => of(name).allows("read", utf8(key), new Uint8Array()));
  putRole("one", "a");
  for (const name of ["ann", "bob"]) putUser(name, ["one"]);
  const first = of("ann");
  expect(of("bob")).toBe(first);
  putRole("other", "b");
  expect(of("ann")).toBe(first);
  putRole("one", "c");
  expect([readable("ann"), readable("bob")]).toEqual([["c"], ["c"]]);
  putUser("bob", ["one", "other"]);
  expect([readable("ann"), readable("bob")]).toEqual([["c"], ["b", "c"]]);
  records.deleteRole(records.role("one")!);
  records.bumpRevision();
  expect([readable("ann"), readable("bob")]).toEqual([[], ["b"]]);
});
