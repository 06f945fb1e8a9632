import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { settled, TestCluster } from "../support/cluster.ts";
import { addUsers } from "../support/cluster-auth.ts";
import { OVERFLOW_MEGABYTES, STALLING } from "../support/cluster-stalling.ts";
import { ROOT_PASSWORD } from "../support/random-auth-ops.ts";
import { auth, kv, lease, put } from "../support/rpc.ts";

const TTL = 600;

test("a follower that lags behind `auth enable` names no key of a lease", async () => {
  const cluster = await TestCluster.start({
    programs: Array(3).fill(STALLING),
    args: ["--election-timeout", "5000", "--bcrypt-cost", "4"],
  });
  try {
    const [{ rpc }, slow] = [await cluster.leader(), await cluster.follower()];
    await addUsers(cluster);
    const { ID } = await rpc.call(lease.leaseGrant, { ID: 0n, TTL });
    const stall = join(slow.spec.dataDir, "member", "stall");
    writeFileSync(stall, "");
    const large = put({ key: Buffer.from("large"), value: Buffer.alloc(1_000_000) });
    for (let i = 0; i < OVERFLOW_MEGABYTES; i++) await settled(() => rpc.call(kv.put, large));
    await rpc.call(auth.authEnable, {});
    const { token } = await rpc.call(auth.authenticate, { name: "root", password: ROOT_PASSWORD });
    await rpc.call(kv.put, put({ key: Buffer.from("secret"), lease: ID }), undefined, token);
    const asked = slow.rpc.call(lease.leaseTimeToLive, { ID, keys: true });
    setTimeout(() => rmSync(stall, { force: true }), 500);
    await expect(asked.then(({ keys }) => keys.join())).rejects.toThrow("user name is empty");
  } finally {
    await cluster.stop("SIGKILL");
  }
}, 180_000);
