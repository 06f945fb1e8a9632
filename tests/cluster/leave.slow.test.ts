import { expect, test } from "vitest";
import { EmbeddedCluster } from "../support/embedded-cluster.ts";

test("if all voters leave at once, the last one is refused and keeps its data", async () => {
  const cluster = await EmbeddedCluster.reserve(2);
  const flags = { "strict-reconfig-check": false, "initial-cluster": cluster.initialCluster() };
  const members = await Promise.all([0, 1].map((i) => cluster.start(i, { flags })));
  await members[0]!.client.kv.put("key", "value");

  const outcomes = await Promise.allSettled(members.map((member) => member.leave()));
  expect(outcomes.map(({ status }) => status).sort()).toEqual(["fulfilled", "rejected"]);
  const last = outcomes.findIndex(({ status }) => status === "rejected");
  expect(outcomes[last]).toMatchObject({
    reason: { message: expect.stringMatching("last voter") },
  });

  await members[last]!.stop();
  const { client } = await cluster.start(last, { flags });
  const { header, count } = await client.kv.get("key");
  expect(count).toBe(1);
  await expect(client.cluster.memberRemove(header.memberId)).rejects.toThrow("not enough started");
  expect(cluster.faults).toEqual([]);
});
