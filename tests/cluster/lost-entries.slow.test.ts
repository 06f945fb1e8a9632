import { cpSync } from "node:fs";
import { etcdserverpb } from "@kvorum/api";
import { expect, test } from "vitest";
import { idOf, kvorumOn, TestCluster } from "../support/cluster.ts";
import { STEADY_LEADER } from "../support/cluster-leader.ts";

const { put } = etcdserverpb.KVDefinition.methods;

test("a follower that comes back empty or from an old copy ends, and names the remedy", async () => {
  const cluster = await TestCluster.start({
    programs: Array(3).fill(kvorumOn("lmdb")),
    // Only this leader knows what the follower has acknowledged.
    args: [STEADY_LEADER],
  });
  try {
    const follower = await cluster.follower();
    const id = (await idOf(follower)).toString(16);
    const { dataDir } = follower.spec;
    await follower.stop();
    cpSync(dataDir, `${dataDir}.old`, { recursive: true });
    follower.launch();
    await follower.serving();
    // The follower responds once it has applied the entry, and acknowledges it before the next one.
    for (const key of ["a", "b", "c"]) {
      await follower.rpc.call(put, etcdserverpb.PutRequest.fromPartial({ key: Buffer.from(key) }));
    }
    await follower.stop();
    for (const state of ["old copy", "empty"]) {
      follower.wipe();
      if (state === "old copy") cpSync(`${dataDir}.old`, dataDir, { recursive: true });
      follower.launch({ initialCluster: cluster.initialCluster, state: "existing", token: "t" });
      expect(await follower.exited, state).toBe(1);
      const log = () => follower.log;
      await expect.poll(log).toMatch(/"level":"fatal".*remove the member and add it again/i);
      expect(log()).toContain(`kvorumctl member remove ${id}`);
      expect(log(), "no stack trace").not.toMatch(/\\n +at /);
    }
  } finally {
    await cluster.stop("SIGKILL");
  }
}, 120_000);
