import { randomBytes } from "node:crypto";
import { Client } from "@kvorum/client";
import { expect, onTestFinished, test } from "vitest";
import { kvorumOn, TestCluster } from "../support/cluster.ts";

const QUOTA_BYTES = 48 << 20;

test("a member that catches up stays below a quota that the others never reached", async () => {
  const args = [`--quota-backend-bytes=${QUOTA_BYTES}`];
  const cluster = await TestCluster.start({ programs: Array(3).fill(kvorumOn("lmdb")), args });
  onTestFinished(() => cluster.stop("SIGKILL"));
  const [leader, away] = [await cluster.leader(), await cluster.follower()];
  await away.stop();
  await using client = new Client({ endpoints: [leader.endpoint] });
  const value = randomBytes(200_000);
  for (let round = 0; round < 6; round++) {
    const puts = await Promise.all(Array.from({ length: 50 }, () => client.kv.put("k", value)));
    const revision = Math.max(...puts.map(({ header }) => header.revision));
    await client.kv.compact(revision, { physical: true });
  }
  away.launch();
  await away.serving();
  await using late = new Client({ endpoints: [away.endpoint] });
  const { dbSize, errors } = await late.maintenance.status();
  expect([dbSize < QUOTA_BYTES, errors]).toEqual([true, []]);
}, 120_000);
