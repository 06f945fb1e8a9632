import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { kvorumOn, settled, TestCluster } from "../support/cluster.ts";
import { cluster as clusterApi, kv, put, range } from "../support/rpc.ts";

test("files with compressed values go only to a directory of version 3", async () => {
  const cluster = await TestCluster.start({
    programs: [kvorumOn("leveldb?values=zstd")],
    args: ["--snapshot-count=20", "--snapshot-catchup-entries=1", "--max-learners=3"],
  });
  onTestFinished(() => cluster.stop("SIGKILL"));
  const leader = cluster.at(0);
  for (let i = 0; i < 50; i++) {
    const request = put({ key: Buffer.from(`k${i}`), value: Buffer.alloc(5_000, `${i}`) });
    await leader.rpc.call(kv.put, request);
  }
  // The values stay compressed when the setting goes.
  await leader.stop();
  Object.assign(leader.spec, { program: kvorumOn("leveldb") });
  leader.launch();
  await leader.serving();

  for (const [backend, form, version] of [
    ["leveldb", "records", 1],
    ["leveldb?values=zstd", "files", 3],
    ["lmdb?values=zstd", "records", 3],
  ] as const) {
    const learner = await cluster.make(kvorumOn(backend));
    const request = { peerURLs: [learner.peerUrl], isLearner: true };
    await settled(() => leader.rpc.call(clusterApi.memberAdd, request));
    const { initialCluster } = cluster;
    learner.launch({ initialCluster, state: "existing", token: "etcd-cluster-1" });
    await expect.poll(() => learner.log).toContain("applied snapshot");
    expect(learner.log).toContain(`"form":"${form}"`);
    const named = readFileSync(join(learner.spec.dataDir, "member", "engine.json"), "utf8");
    expect(JSON.parse(named)).toMatchObject({ version });
    const one = range({ key: Buffer.from("k7"), serializable: true });
    const { kvs } = await settled(() => learner.rpc.call(kv.range, one));
    expect(Buffer.from(kvs[0]!.value)).toEqual(Buffer.alloc(5_000, "7"));
  }
}, 180_000);
