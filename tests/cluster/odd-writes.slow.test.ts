import { expect, onTestFinished } from "vitest";
import { idOf, kvorumOn, TestCluster } from "../support/cluster.ts";
import { whyNotMixed } from "../support/etcd-release.ts";
import { findEtcd } from "../support/processes.ts";
import { grpcFrame, rawCall } from "../support/raw-grpc.ts";
import { cluster as clusterService, kv, put, range } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";

/** Requests that etcd's own client never sends, asked of Kvorum beside a member of etcd. */

const REQUESTS = [
  // Deletes "a", with an empty range_end: to etcd 3.6 that is all keys.
  ["DeleteRange", "0a01611200"],
  // Deletes ["a", "z") and "b" in one operation: etcd 3.7 makes ["b", "z") of them.
  ["Txn", "120d1a0612017a0a01611a030a0162"],
  // Puts "d", with a lease of another wire type: etcd 3.6 ends at it.
  ["Put", "0a01641201761a00"],
] as const;

testUnless(whyNotMixed())(
  "etcd applies them as Kvorum does, or Kvorum refuses them",
  async () => {
    const etcd = { kind: "etcd", path: findEtcd() ?? "" } as const;
    const cluster = await TestCluster.start({ programs: [kvorumOn("lmdb"), etcd] });
    onTestFinished(() => cluster.stop("SIGKILL"));
    const { rpc, endpoint } = cluster.at(0);
    for (const key of ["a", "b", "c"]) await rpc.call(kv.put, put({ key: Buffer.from(key) }));
    for (const [method, hex] of REQUESTS) {
      await rawCall(endpoint, `/etcdserverpb.KV/${method}`, grpcFrame(Buffer.from(hex, "hex")));
    }
    const refusal = "etcdserver: given member URLs are invalid";
    const [ID, peerURLs] = [await idOf(cluster.at(0)), ["http://[127.0.0.1]:1"]];
    const { memberAdd, memberUpdate } = clusterService;
    await expect(rpc.call(memberUpdate, { ID, peerURLs })).rejects.toThrow(refusal);
    await expect(rpc.call(memberAdd, { peerURLs, isLearner: true })).rejects.toThrow(refusal);
    const all = range({ key: Buffer.from("a"), rangeEnd: Buffer.from("z") });
    for (const member of cluster.members) {
      const { kvs } = await member.rpc.call(kv.range, all);
      expect(
        kvs.map(({ key }) => String(key)),
        member.name,
      ).toEqual(["c", "d"]);
    }
  },
  120_000,
);
