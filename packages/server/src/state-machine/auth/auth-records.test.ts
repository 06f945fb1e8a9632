import type { BufferedStore } from "@kvorum/mvcc";
import { expect, test } from "vitest";
import { AuthRecords } from "./auth-records.ts";

test.each(["authUsers", "authRoles"])("names in %s that would merge are refused", async (where) => {
  const records = ["g\xe4", "g\xfc"].map((name) => [Buffer.from(name, "latin1"), Buffer.alloc(0)]);
  const store = { entries: async (bucket: string) => (bucket === where ? records : []) };
  await expect(AuthRecords.read(store as unknown as BufferedStore)).rejects.toThrow("67fc in hex");
});

test("a user and a role hold no more memory than their bytes", async () => {
  const store = { entries: async () => [], get: () => undefined, put: () => {} };
  const records = await AuthRecords.read(store as unknown as BufferedStore);
  const name = Buffer.from("a");
  records.putUser({ name, password: name, roles: [], options: undefined });
  records.putRole({ name, keyPermission: [] });
  const kept = [records.user("a")!.name, records.user("a")!.password, records.role("a")!.name];
  expect(kept.map(({ buffer }) => buffer.byteLength)).toEqual([1, 1, 1]);
});
