import { expect, it } from "vitest";
import { findDiagnostics } from "./cluster-responses.ts";
import { asker, type FakeMember, fakeCluster } from "./testing/fake-cluster.ts";

const etcd = { id: 1n, name: "a", status: {} };
const down = { id: 2n, name: "b" };
const kvorum = { id: 3n, name: "c", status: {}, hasDiagnostics: true };
const find = (...members: FakeMember[]) => findDiagnostics(fakeCluster(members), asker);

it("finds the member of a mixed cluster that has the service", async () => {
  expect(await find(etcd, down, kvorum)).toEqual({ memberId: "3" });
});

it("tells a cluster without the service from one that does not respond", async () => {
  expect(await find(etcd, down)).toEqual({ memberId: null });
  await expect(find(down)).rejects.toThrow("b does not respond");
});
