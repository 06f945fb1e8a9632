import { setImmediate } from "node:timers/promises";
import { type DecodedProposal, etcdserverpb } from "@kvorum/api";
import { expect, test, vi } from "vitest";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";
import type { AuthStore } from "./auth-store.ts";
import { OldEtcdGuard } from "./old-etcd.ts";

/** The guard of member 1, whose users may write but not read. Member 2 has the given version. */
function guardBeside(peer: string | undefined, { isEnabled = true, version = "3.6.0" } = {}) {
  const auth = {
    isEnabled,
    adminRefusal: () => "permissionDenied",
    accessRefusal: (_: unknown, access: string) =>
      access === "read" ? "permissionDenied" : undefined,
  } as unknown as AuthStore;
  const serverVersionOf = vi.fn(async () => peer);
  const guard = new OldEtcdGuard({
    id: 1n,
    cluster: { version, members: () => [{ id: 1n }, { id: 2n }] as ClusterMember[] },
    opened: { auth, lessor: { spanOf: () => undefined } },
    peers: { serverVersionOf },
  });
  return { guard, serverVersionOf };
}

function txnOf(put: { prevKv: boolean }, compare: etcdserverpb.Compare[] = []): DecodedProposal {
  const value = { ...etcdserverpb.PutRequest.create(), ...put };
  const txn = { compare, success: [{ request: { $case: "requestPut", value } }], failure: [] };
  return { txn, username: "app", authRevision: 1 } as unknown as DecodedProposal;
}

test("authentication is not turned on beside etcd 3.6.13", async () => {
  const enable = (peer?: string) => guardBeside(peer, { isEnabled: false }).guard.checkEnable();
  await expect(enable("3.6.13")).rejects.toThrow(/member 2 runs etcd "3.6.13".* 3.6.14/);
  for (const peer of ["3.6.14", "3.7.1", undefined]) await enable(peer);
});

test("a transaction that only an old etcd applies waits, and then ends the member", async () => {
  const { guard } = guardBeside("3.6.5");
  const disputed = txnOf({ prevKv: true });
  expect(guard.admits(disputed)).toBe(false);
  await setImmediate();
  expect(() => guard.admits(disputed)).toThrow(/member 2 runs etcd "3.6.5".*"app"/);
});

test.each(["3.6.14", undefined])("beside version %s, it goes on to be refused", async (peer) => {
  const { guard } = guardBeside(peer);
  const disputed = txnOf({ prevKv: true });
  expect(guard.admits(disputed)).toBe(false);
  await setImmediate();
  expect(guard.admits(disputed)).toBe(true);
});

test("nobody is asked if all versions agree on an entry, or the cluster is newer", async () => {
  const old = guardBeside("3.6.5");
  const newer = guardBeside("3.7.1", { version: "3.7.0" });
  expect(old.guard.admits(txnOf({ prevKv: false }))).toBe(true);
  expect(old.guard.admits(txnOf({ prevKv: true }, [etcdserverpb.Compare.create()]))).toBe(true);
  expect(newer.guard.admits(txnOf({ prevKv: true }))).toBe(true);
  for (const { serverVersionOf } of [old, newer]) expect(serverVersionOf).not.toHaveBeenCalled();
});
