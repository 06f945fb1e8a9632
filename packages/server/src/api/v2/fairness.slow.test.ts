import type { etcdserverpb } from "@kvorum/api";
import { expect, test } from "vitest";
import type { Changes } from "./changes.ts";
import { Fairness } from "./fairness.ts";
import type { KeyRequest } from "./key-request.ts";
import { v2Limits } from "./limits.ts";
import { CONNECTED, FarCluster } from "./testing/far-cluster.ts";

const SET = {
  method: "PUT",
  path: "/a",
  value: "x",
  prevValue: "",
  prevIndex: 0n,
} as KeyRequest;

async function write(changes: Changes, count: number): Promise<void> {
  for (let made = 0; made < count; made++) await changes.make(SET, CONNECTED);
}

test.each([100, 200, 400])("a follower %i ms from a busy leader gets its turns", async (ms) => {
  const cluster = new FarCluster(ms);
  const [leader, follower] = [cluster.member("leader"), cluster.member("follower")];
  await cluster.clock.run(0);
  const writes = Promise.allSettled([write(leader, 100), write(leader, 100), write(follower, 10)]);
  await cluster.clock.run(600_000);
  expect(await writes).toEqual(Array(3).fill({ status: "fulfilled" }));
});

test("expiry keeps pace with writers that each leave a directory behind", async () => {
  const cluster = new FarCluster(10);
  const { clock } = cluster;
  const leader = cluster.member("leader");
  await clock.run(0);
  let made = 0;
  let isOver = false;
  const writers = Array.from({ length: 8 }, async (_, writer) => {
    while (!isOver) {
      const lasting = { path: `/${writer}-${made}`, dir: true, expirationMs: clock.wallMs() + 100 };
      await leader.make({ ...SET, ...lasting }, CONNECTED);
      made++;
    }
  });
  await clock.run(20_000);
  expect(leader.expired / made).toBeGreaterThan(0.9);
  isOver = true;
  await clock.run(1_000);
  await Promise.all(writers);
});

test.each([
  [1, v2Limits.yieldMinMs],
  [100, 100 * v2Limits.yieldChanges],
  [60_000, v2Limits.yieldMaxMs],
])("after a change of %i ms a member gives way for up to %i ms, once", async (tookMs, waitMs) => {
  const waits: number[] = [];
  const fairness = new Fairness({ reachedWithin: async (_, ms) => void waits.push(ms) });
  const waiting = { response: { $case: "responseRange", value: { kvs: [{ modRevision: 5 }] } } };
  for (const index of [1, 2]) {
    fairness.made({ index, tookMs }, [waiting as etcdserverpb.ResponseOp]);
    await fairness.yieldTurn();
  }
  expect(waits).toEqual([waitMs]);
});
