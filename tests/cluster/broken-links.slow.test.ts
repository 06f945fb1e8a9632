import { expect, onTestFinished, test } from "vitest";
import { RecipeClient } from "../../packages/server/src/api/rpc/testing/recipe-client.ts";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import { placeOf } from "../support/cluster-faults.ts";
import { sleep } from "../support/cluster-load.ts";
import { PeerNetwork } from "../support/cluster-network.ts";
import { kv, range } from "../support/rpc.ts";
import { writeThrough } from "../support/write-through.ts";

/** A stream is dialed at most every 100 ms, so the short pauses break posts, the others streams. */
const PAUSES_MS = [300, 30, 30, 30, 300, 50, 20, 300, 300];

async function start() {
  const network = new PeerNetwork();
  const lmdb = kvorumOn("lmdb");
  const cluster = await TestCluster.start({ programs: [lmdb, lmdb, lmdb], network });
  onTestFinished(() => cluster.stop("SIGKILL"));
  return { network, cluster };
}

test("no write fails or doubles while the connections between members are reset", async () => {
  const { network, cluster } = await start();
  await writeThrough(cluster.members, async () => {
    network.delayMs = 5;
    for (const ms of PAUSES_MS) {
      await sleep(ms);
      network.reset();
    }
    network.delayMs = 0;
  });
}, 180_000);

test("a lock that was given up at a cut-off member and won at another stays held", async () => {
  const { network, cluster } = await start();
  const [leader, follower] = [await cluster.leader(), await cluster.follower()];
  const atLeader = new RecipeClient(new URL(leader.clientUrl).host);
  const atFollower = new RecipeClient(new URL(follower.clientUrl).host);
  onTestFinished(() => atLeader.close());
  onTestFinished(() => atFollower.close());
  const [holder, lease] = [await atLeader.grant(), await atLeader.grant()];
  const key = Buffer.from(`e/${lease.toString(16)}`);
  const hasKey = async () => (await follower.rpc.call(kv.range, range({ key }))).count === 1;
  await atLeader.lock("e", holder);
  const first = new AbortController();
  const waiting = atFollower.lock("e", lease, { signal: first.signal });
  await expect.poll(hasKey).toBe(true);

  network.lose([{ from: await placeOf(follower) }]);
  first.abort();
  await expect(waiting).rejects.toThrow();
  await atLeader.revoke(holder);
  await atLeader.lock("e", lease);
  // It is lost too, so its response shows that the follower has repeated its proposals.
  const lost: Buffer[] = [];
  network.onLost = (bytes) => lost.push(bytes);
  const later = atFollower.put("later", "");
  await expect.poll(() => Buffer.concat(lost).includes("later")).toBe(true);
  network.heal();
  await later;
  expect(await hasKey()).toBe(true);
}, 180_000);
