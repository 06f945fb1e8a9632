import { expect, test } from "vitest";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { EmbeddedCluster } from "../support/embedded-cluster.ts";

/** A member without a client URL has run like any other, and must not vote again once emptied. */

useSmallSegments();

async function threeThatHaveRun() {
  const cluster = await EmbeddedCluster.reserve(3);
  const flags = { "initial-cluster": cluster.initialCluster() };
  const members = await Promise.all([0, 1, 2].map((i) => cluster.start(i, { flags })));
  // Each has now applied the others' publications.
  for (const { client } of members) await client.kv.get("key");
  return { cluster, flags, members };
}

test.for(["new", "existing"])("an emptied member is refused with the state %s", async (state) => {
  const { cluster, flags, members } = await threeThatHaveRun();
  await members[1]!.stop();
  cluster.wipe(1);
  await expect(
    cluster.start(1, { flags: { ...flags, "initial-cluster-state": state } }),
  ).rejects.toThrow("has already been bootstrapped");
});

test("an emptied member that starts first elects no member that lacks a write", async () => {
  const { cluster, flags, members } = await threeThatHaveRun();
  await members[2]!.stop();
  await members[0]!.client.kv.put("key", "acknowledged");
  await members[1]!.stop();
  await members[0]!.stop();
  cluster.wipe(1);
  cluster.logs[1] = "";
  void cluster.start(1, { flags });
  await expect.poll(() => cluster.logs[1]).toContain("starting local member");
  const behind = cluster.start(2, { flags });
  await expect.poll(() => cluster.logs[1]).toContain("has seen it run");
  await cluster.start(0, { flags });
  const { kvs } = await (await behind).client.kv.get("key");
  expect(String(kvs[0]?.value)).toBe("acknowledged");
});

test("a first start may come late, and no member lists a client URL", async () => {
  const cluster = await EmbeddedCluster.reserve(3);
  const flags = { "initial-cluster": cluster.initialCluster() };
  const [first] = await Promise.all([0, 1].map((i) => cluster.start(i, { flags })));
  await first!.client.kv.put("key", "early");
  const { client } = await cluster.start(2, { flags });
  expect((await client.kv.get("key")).count).toBe(1);
  const { members } = await client.cluster.memberList();
  expect(members.map(({ clientURLs }) => clientURLs)).toEqual([[], [], []]);
});
