import { raftinternalpb } from "@kvorum/api";
import { expect, test } from "vitest";
import { withoutSecrets } from "./without-secrets.ts";

const { InternalRaftRequest } = raftinternalpb;

function entryOf(fields: Partial<raftinternalpb.InternalRaftRequest>) {
  const header = { ID: 77n, username: "root", authRevision: 3 };
  const empty = InternalRaftRequest.decode(new Uint8Array(0));
  return Buffer.from(InternalRaftRequest.encode({ ...empty, header, ...fields }).finish());
}

test.each([
  (secret: string) => ({ authenticate: { name: "ann", password: secret, simpleToken: secret } }),
  (password: string) => ({
    authUserAdd: { name: "ann", password, hashedPassword: "", options: { noPassword: true } },
  }),
  (password: string) => ({
    authUserChangePassword: { name: "ann", password, hashedPassword: "aA==" },
  }),
])("removes the secret and nothing else: %#", (request) => {
  expect(Buffer.from(withoutSecrets(entryOf(request("SECRET"))))).toEqual(entryOf(request("")));
});

test("leaves other entries as they are", () => {
  const entry = entryOf({ leaseGrant: { ID: 5n, TTL: 60 } });
  expect(withoutSecrets(entry)).toBe(entry);
});
