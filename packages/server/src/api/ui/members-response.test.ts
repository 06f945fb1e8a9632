import { expect, it } from "vitest";
import { readMembers } from "./members-response.ts";
import { asker, fakeCluster } from "./testing/fake-cluster.ts";

it("shows each member by its own word, and why one does not respond", async () => {
  const alarm = "memberID:3  alarm:NOSPACE ";
  const metrics = [
    'kvorum_engine_info{engine="my \\"own\\""} 1',
    "etcd_disk_defrag_inflight 1",
    "kvorum_defrag_done_bytes 3000",
    "kvorum_defrag_total_bytes 12000",
  ].join("\n");
  const cluster = fakeCluster([
    {
      id: 3n,
      name: "c",
      metrics: () => metrics,
      status: { leader: 3n, raftTerm: 5, raftIndex: 9, raftAppliedIndex: 7, errors: [alarm] },
    },
    // It was cut off before the last election.
    {
      // An etcd says that it defragments, but not how far it is.
      id: 1n,
      name: "a",
      metrics: () => "etcd_disk_defrag_inflight 1",
      status: { leader: 1n, raftTerm: 4, errors: ["etcdserver: no leader"] },
    },
    { id: 2n, name: "b" },
    { id: 4n, name: "" },
  ]);
  const { members, alarms } = await readMembers(cluster, asker);
  expect(alarms).toEqual([{ memberId: "3", alarm: "NOSPACE" }]);
  expect(members.map(({ id, isLeader, problem }) => [id, isLeader, problem])).toEqual([
    ["4", false, "it has published no client URL: it has not started yet, or has no listener"],
    ["1", false, "etcdserver: no leader"],
    ["2", false, "b does not respond"],
    ["3", true, null],
  ]);
  expect(members[1]?.status).toMatchObject({ isDefragmenting: true, defragmentation: null });
  expect(members[3]).toMatchObject({
    engine: 'my "own"',
    isHealthy: true,
    status: {
      committedIndex: 9,
      appliedIndex: 7,
      quotaBytes: null,
      isDefragmenting: true,
      defragmentation: { doneBytes: 3_000, totalBytes: 12_000 },
    },
  });
});

it("shows no quota if it is disabled", async () => {
  const cluster = fakeCluster([
    { id: 1n, name: "a", status: { dbSizeQuota: -1 }, metrics: () => "" },
    { id: 2n, name: "b", status: {}, metrics: () => "etcd_server_quota_backend_bytes -1" },
    { id: 3n, name: "c", status: { dbSizeQuota: 7 }, metrics: () => "" },
  ]);
  const { members } = await readMembers(cluster, asker);
  expect(members.map(({ status }) => status?.quotaBytes)).toEqual([null, null, 7]);
});

it("reads the backup's state where it is on, with its error as it is", async () => {
  const metrics = [
    "kvorum_backup_lag_seconds 75.5",
    "kvorum_backup_active 1",
    "kvorum_backup_revision 0",
    'kvorum_backup_last_error_info{error="PUT \\"a\\\\n\\":\\n\t403 {x} y\r"} 1',
  ].join("\n");
  const cluster = fakeCluster([
    { id: 1n, name: "a", status: {}, metrics: () => metrics },
    { id: 2n, name: "b", status: {} },
  ]);
  expect((await readMembers(cluster, asker)).members.map(({ backup }) => backup)).toEqual([
    { isActive: true, lagSeconds: 75.5, revision: null, lastError: 'PUT "a\\n":\n\t403 {x} y\r' },
    null,
  ]);
});

it("shows a corrupt store, a past repair, and the repair of a member that can't respond", async () => {
  const repaired = [
    'kvorum_store_corruption_info{error="a bad page"} 1',
    "kvorum_last_repair_timestamp_seconds 1700000000.5",
    'kvorum_last_repair_info{reason="a lost write",source="member 2"} 1',
  ].join("\n");
  const cluster = fakeCluster([
    { id: 1n, name: "a", status: {}, metrics: () => repaired },
    { id: 2n, name: "b", metrics: () => 'kvorum_repair_in_progress{reason="no store"} 1' },
    // Some other server is at its address.
    { id: 3n, name: "c", metrics: () => repaired },
  ]);
  const lastRepair = { timeMs: 1_700_000_000_500, reason: "a lost write", source: "member 2" };
  expect((await readMembers(cluster, asker)).members.map(({ integrity }) => integrity)).toEqual([
    { corruption: "a bad page", repairing: null, lastRepair },
    { corruption: null, repairing: "no store", lastRepair: null },
    null,
  ]);
});
