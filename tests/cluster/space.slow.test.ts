import { randomBytes } from "node:crypto";
import { fileURLToPath } from "node:url";
import { Client } from "@kvorum/client";
import { expect, onTestFinished, test } from "vitest";
import { eventually, kvorumOn, TestCluster } from "../support/cluster.ts";
import { STEADY_LEADER } from "../support/cluster-leader.ts";
import type { Program } from "../support/cluster-member.ts";
import { DEADLINE_MS } from "../support/deadline.ts";
import { diskEngines } from "../support/engines.ts";
import { whyNotMixed } from "../support/etcd-release.ts";
import { findEtcd } from "../support/processes.ts";
import { testUnless } from "../support/skip.ts";
import { takenInTurn } from "../support/turns.ts";

const QUOTA_BYTES = 12_000_000;
const VALUE_BYTES = 50_000;
const SMALL = `--quota-backend-bytes=${QUOTA_BYTES}`;
const SPACE = "--auto-compaction-mode=space";
const MODULE = fileURLToPath(new URL("../../examples/bitcask-engine.mjs", import.meta.url));

/** The client talks to the first member. */
async function start(...members: readonly (readonly [Program, ...string[]])[]) {
  const cluster = await TestCluster.create({ programs: members.map(([program]) => program) });
  onTestFinished(() => cluster.stop("SIGKILL"));
  for (const [i, [, ...args]] of members.entries()) Object.assign(cluster.at(i).spec, { args });
  await cluster.launchAll();
  const client = new Client({ endpoints: [cluster.at(0).endpoint] });
  onTestFinished(() => client.close());
  return { cluster, client };
}

const put = (client: Client, key: string) => client.kv.put(key, randomBytes(VALUE_BYTES));

async function fill(client: Client): Promise<void> {
  const filling = async () => {
    for (let i = 0; i < (10 * QUOTA_BYTES) / VALUE_BYTES; i++) await put(client, `live/${i}`);
  };
  await expect(filling()).rejects.toThrow("database space exceeded");
}

/** Waits until the member's files are small and no member has an alarm. */
function cured(client: Client): Promise<true> {
  return eventually("a small store without an alarm", DEADLINE_MS, async () => {
    const { dbSize, errors } = await client.maintenance.status();
    return (dbSize < 0.7 * QUOTA_BYTES && errors.length === 0) || undefined;
  });
}

test.each(takenInTurn([...diskEngines(), MODULE]))(
  "%s ends its alarm after a kill",
  async (engine) => {
    const { cluster, client } = await start([kvorumOn(engine), SMALL, SPACE]);
    await fill(client);
    await client.kv.delete("live/", { prefix: true });
    await cluster.stopProcesses("SIGKILL");
    await cluster.launchAll();
    await cured(client);
    await put(client, "after");
  },
);

/** Overwrites six tenths of the small quota, and expects the older part to be compacted. */
async function expectCompaction(client: Client): Promise<void> {
  const first = (await put(client, "hot")).header.revision;
  for (let i = 0; i < (0.6 * QUOTA_BYTES) / VALUE_BYTES; i++) await put(client, "hot");
  await eventually("a compaction", DEADLINE_MS, async () => {
    const error = await client.kv.get("hot", { revision: first }).catch(String);
    return String(error).includes("compacted") || undefined;
  });
}

test("a follower compacts for a member with a smaller quota and without the mode", async () => {
  const { cluster, client } = await start(
    // If it stepped down, the follower would ignore its campaign for half a minute.
    [kvorumOn("lmdb"), SMALL, STEADY_LEADER],
    [
      kvorumOn("leveldb"),
      SPACE,
      "--election-timeout=30000",
      "--initial-election-tick-advance=false",
    ],
  );
  await expectCompaction(client);
  await cluster.equalHash();
});

testUnless(whyNotMixed())("a member compacts for etcd", async () => {
  const etcd = { kind: "etcd", path: findEtcd()! } as const;
  const { cluster, client } = await start([etcd, SMALL], [kvorumOn("lmdb"), SPACE]);
  await expectCompaction(client);
  await cluster.equalHash();
});

testUnless(whyNotMixed())("etcd with logins follows a member that ends its alarm", async () => {
  const etcd = { kind: "etcd", path: findEtcd()! } as const;
  const { cluster, client } = await start([kvorumOn("lmdb"), SMALL, SPACE], [etcd]);
  await client.auth.userAdd("root", "secret");
  await client.auth.userGrantRole("root", "root");
  await client.auth.enable();
  const auth = { username: "root", password: "secret" };
  await using own = new Client({ endpoints: [cluster.at(0).endpoint], auth });
  await using other = new Client({ endpoints: [cluster.at(1).endpoint], auth });
  await fill(own);
  await expect(put(other, "a")).rejects.toThrow("database space exceeded");
  await other.kv.delete("live/", { prefix: true });
  await cured(own);
  await put(other, "a");
});
