import { authpb, type etcdserverpb, mvccpb } from "@kvorum/api";
import type { Op } from "@kvorum/backends";
import { utf8 } from "@kvorum/base";
import { encodeRevisionKey } from "@kvorum/mvcc";
import { expect, test } from "vitest";
import {
  type EntryContent,
  etcdDirectory,
  filesOf,
  requestEntry,
} from "./testing/etcd-directory.ts";
import { adopt } from "./testing/starts.ts";

// The user "app" may write the key "w", and read and write "rw". The lease 7 has the key "other",
// and the lease 8 had it before.

const { WRITE, READWRITE } = authpb.Permission_Type;
const permission = (key: string, permType: authpb.Permission_Type) => ({
  key: utf8(key),
  permType,
});

function authOps({ isEnabled }: { readonly isEnabled: boolean }): Op[] {
  const users = ["root", "app"].map((name): Op => {
    const user = authpb.User.fromPartial({ name: utf8(name), roles: [name] });
    return { bucket: "authUsers", key: utf8(name), value: authpb.User.encode(user).finish() };
  });
  const keyPermission = [permission("rw", READWRITE), permission("w", WRITE)];
  const role = authpb.Role.encode(authpb.Role.fromPartial({ name: utf8("app"), keyPermission }));
  return [
    ...users,
    { bucket: "authRoles", key: utf8("app"), value: role.finish() },
    { bucket: "auth", key: utf8("authEnabled"), value: Uint8Array.of(Number(isEnabled)) },
  ];
}

const revisions = [8n, 7n].map((lease, i): Op => {
  const kv = { key: utf8("other"), value: utf8("v"), lease, version: i + 1 };
  const value = mvccpb.KeyValue.encode({ ...kv, createRevision: 2, modRevision: i + 2 }).finish();
  return { bucket: "key", key: encodeRevisionKey(i + 2, 0), value };
});

const put = (key: string, more: Partial<etcdserverpb.PutRequest> = {}) =>
  ({ request: { $case: "requestPut", value: { key: utf8(key), ...more } } }) as const;
const nested = (op: ReturnType<typeof put>) => ({
  request: { $case: "requestTxn" as const, value: { failure: [op] } },
});
const by = (username: string) => ({ header: { username, authRevision: 9 } });
const txn = (op: ReturnType<typeof put | typeof nested>, username = "app") =>
  requestEntry({ ...by(username), txn: { success: [op] } });
const withOldValue = txn(put("w", { prevKv: true }));

async function outcomeOf(
  entries: Record<number, EntryContent>,
  { isEnabled = true, version = "3.6.0", peer = "" } = {},
) {
  const fs = await etcdDirectory({ entries, version, revisions, more: authOps({ isEnabled }) });
  const getVersion = async () => {
    if (peer === "") throw new Error("connection refused");
    return { server: peer, cluster: version, storage: "" };
  };
  const before = await filesOf(fs);
  const [outcome] = await Promise.allSettled([adopt(fs, { peerClient: { getVersion } })]);
  if (outcome.status === "fulfilled") return "adopted";
  expect(await filesOf(fs)).toEqual(before);
  return outcome.reason.message;
}

const DISPUTED = /^entry 17, .* the user "app" lacks a permission.* SIGTERM/;

test.each<[string, Record<number, EntryContent>]>([
  ["an old value that the user may not read", { 17: withOldValue }],
  ["a nested put of a forbidden key", { 17: txn(nested(put("other"))) }],
  ["a lease with a forbidden key", { 17: txn(put("w", { lease: 7n })) }],
  [
    "a lease that gets a forbidden key in the WAL",
    { 16: txn(put("x", { lease: 9n }), "root"), 17: txn(put("w", { lease: 9n })) },
  ],
  [
    "a permission that is revoked in the WAL",
    {
      16: requestEntry({
        ...by("root"),
        authRoleRevokePermission: { role: "app", key: utf8("rw") },
      }),
      17: txn(nested(put("rw"))),
    },
  ],
])("refuses an unapplied transaction with %s", async (_, entries) => {
  expect(await outcomeOf(entries)).toMatch(DISPUTED);
});

test("refuses it also in 3.5, and if only the WAL turns authentication on", async () => {
  expect(await outcomeOf({ 17: withOldValue }, { version: "3.5.0" })).toMatch(DISPUTED);
  const entries = { 16: requestEntry({ authEnable: {} }), 17: withOldValue };
  expect(await outcomeOf(entries, { isEnabled: false })).toMatch(DISPUTED);
});

test.each<[string, Record<number, EntryContent>, Parameters<typeof outcomeOf>[1]?]>([
  ["that the database has", { 15: withOldValue }],
  ["without authentication", { 17: withOldValue }, { isEnabled: false }],
  ["that etcd 3.7 has refused too", { 17: withOldValue }, { version: "3.7.0" }],
  ["that every etcd refuses", { 17: txn(put("other", { prevKv: true })) }],
  ["of root", { 17: txn(nested(put("other", { prevKv: true, lease: 7n })), "root") }],
  ["with all permissions", { 17: txn(nested(put("rw", { prevKv: true, lease: 8n }))) }],
])("adopts a transaction %s", async (_, entries, options = {}) => {
  expect(await outcomeOf(entries, options)).toBe("adopted");
});

test.each([
  { peer: "3.6.5", isEnabled: true, outcome: /"3.6.5".* while authentication is on.* 3.6.14/ },
  { peer: "3.6.13", isEnabled: true, outcome: /"3.6.13"/ },
  { peer: "3.6.5", isEnabled: false, outcome: /^adopted/ },
  { peer: "3.6.14", isEnabled: true, outcome: /^adopted/ },
  { peer: "3.7.1", isEnabled: true, outcome: /^adopted/ },
])("beside etcd $peer, with authentication $isEnabled: $outcome", async ({ outcome, ...given }) => {
  expect(await outcomeOf({}, given)).toMatch(outcome);
});
