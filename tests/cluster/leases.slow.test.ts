import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { kvorumOn, settled, TestCluster } from "../support/cluster.ts";
import { OVERFLOW_MEGABYTES, STALLING } from "../support/cluster-stalling.ts";
import { keptAlive, kv, lease, put } from "../support/rpc.ts";

/** Leases whose clients are at a follower, beside a leader that is not well. */

const TTL = 600;

test("a renewal that was brought to a silent leader is served by the next", async () => {
  const cluster = await TestCluster.start({ programs: Array(3).fill(kvorumOn("lmdb")) });
  try {
    const [silent, { rpc }] = [await cluster.leader(), await cluster.follower()];
    const { ID } = await rpc.call(lease.leaseGrant, { ID: 0n, TTL });
    expect(await keptAlive(rpc, ID)).toBe(TTL);
    silent.signal("SIGSTOP");
    const asked = [keptAlive(rpc, ID), rpc.call(lease.leaseTimeToLive, { ID, keys: false })];
    expect(await Promise.all(asked)).toMatchObject([TTL, { grantedTTL: TTL }]);
  } finally {
    await cluster.stop("SIGKILL");
  }
}, 120_000);

test("a lease that the leader has not applied yet is not called gone", async () => {
  const cluster = await TestCluster.start({
    programs: Array(3).fill(STALLING),
    // The leader must not give way meanwhile.
    args: ["--election-timeout", "5000"],
  });
  try {
    const [slow, { rpc }] = [await cluster.leader(), await cluster.follower()];
    const stall = join(slow.spec.dataDir, "member", "stall");
    writeFileSync(stall, "");
    // More than its write buffer takes.
    const large = put({ key: Buffer.from("large"), value: Buffer.alloc(1_000_000) });
    for (let i = 0; i < OVERFLOW_MEGABYTES; i++) await settled(() => rpc.call(kv.put, large));
    const { ID } = await rpc.call(lease.leaseGrant, { ID: 0n, TTL });
    const asked = [keptAlive(rpc, ID), rpc.call(lease.leaseTimeToLive, { ID, keys: false })];
    setTimeout(() => rmSync(stall, { force: true }), 500);
    expect(await Promise.all(asked)).toMatchObject([TTL, { grantedTTL: TTL }]);
  } finally {
    await cluster.stop("SIGKILL");
  }
}, 180_000);
