import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { openContent } from "../../testing/open-content.ts";
import { Leadership, type LeadershipOptions } from "./leadership.ts";

test("the leader alone has the leases, and adds the time that an election may have taken", async () => {
  const opened = await openContent(new SimulatedClock());
  const { lessor } = opened;
  const node = { isLeader: false };
  const proposer = { termBegan() {} };
  const leadership = new Leadership({
    opened,
    leaseExtensionMs: 5_000,
    consensus: () => ({ node, proposer, reads: { leaderChanged() {} }, wake() {} }),
    membership: () => ({ changes: { retry() {} }, versions: { check() {} } }),
    leases: () => ({ leaderChanged() {}, retryNow() {} }),
  } as unknown as LeadershipOptions);
  lessor.grant(1n, 10);
  leadership.termBegan(1);
  expect(lessor.isPrimary).toBe(false);
  node.isLeader = true;
  leadership.termBegan(2);
  expect([lessor.isPrimary, lessor.timeToLive(1n)?.ttlSeconds]).toEqual([true, 15]);
  leadership.softStateChanged({ role: "follower", leader: 2n });
  expect(lessor.isPrimary).toBe(false);
});
