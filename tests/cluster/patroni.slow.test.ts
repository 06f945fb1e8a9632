import { setTimeout as sleep } from "node:timers/promises";
import { expect, onTestFinished } from "vitest";
import { eventually, kvorumOn, TestCluster } from "../support/cluster.ts";
import { LEASE_SECONDS, type Patroni, startPatroni, whyNoPatroni } from "../support/patroni.ts";
import { auth, type Rpc } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";

const test = testUnless(whyNoPatroni());

const WITHIN_MS = 90_000;
const USER = { username: "patroni", password: "elephant" };

/** Patroni may use nothing but its own prefix. */
async function enableAuth(rpc: Rpc): Promise<void> {
  const user = { options: undefined, hashedPassword: "" };
  await rpc.call(auth.userAdd, { ...user, name: "root", password: "root" });
  await rpc.call(auth.userGrantRole, { user: "root", role: "root" });
  await rpc.call(auth.userAdd, { ...user, name: USER.username, password: USER.password });
  await rpc.call(auth.roleAdd, { name: "service" });
  const perm = { permType: 2, key: Buffer.from("/service/"), rangeEnd: Buffer.from("/service0") };
  await rpc.call(auth.roleGrantPermission, { name: "service", perm });
  await rpc.call(auth.userGrantRole, { user: USER.username, role: "service" });
  await rpc.call(auth.authEnable, {});
}

async function until(node: Patroni, what: string, ask: () => Promise<unknown>): Promise<void> {
  try {
    await eventually(what, WITHIN_MS, async () => (await ask()) || undefined);
  } catch (cause) {
    throw new Error(`${node.name}: no ${what}:\n${node.log}`, { cause });
  }
}

const hasRows = (node: Patroni, count: number) =>
  until(
    node,
    `${count} rows`,
    async () => (await node.sql("select count(*) from t")) === `${count}`,
  );

const isPrimary = (node: Patroni) =>
  until(node, "primary", async () => {
    await node.ask("/primary");
    return (await node.sql("select pg_is_in_recovery()")) === "f";
  });

test("Patroni switches over, and keeps its primary when Kvorum's leader is killed", async () => {
  const programs = ["lmdb", "leveldb", "sqlite"].map(kvorumOn);
  const cluster = await TestCluster.start({ programs, args: ["--bcrypt-cost=4"] });
  onTestFinished(() => cluster.stop("SIGKILL"));
  const leader = await cluster.leader();
  await enableAuth(leader.rpc);
  const access = { ...USER, hosts: cluster.members.map(({ endpoint }) => endpoint) };

  const first = await startPatroni("first", access);
  onTestFinished(() => first.stop());
  await isPrimary(first);
  await first.sql("create table t as select 1");
  const second = await startPatroni("second", access);
  onTestFinished(() => second.stop());
  await hasRows(second, 1);
  await until(second, "replica", () => second.ask("/replica"));
  await until(first, "streaming replica", async () =>
    (await first.ask("/cluster")).includes('"streaming"'),
  );

  const response = await first.ask("/switchover", { leader: first.name, candidate: second.name });
  expect(response).toContain('Successfully switched over to "second"');
  await isPrimary(second);
  await second.sql("insert into t values (2)");
  await hasRows(first, 2);

  const state = "select pg_postmaster_start_time(), timeline_id from pg_control_checkpoint()";
  await second.sql("checkpoint");
  const before = await second.sql(state);
  const offsets = [first.log.length, second.log.length];
  await leader.stop("SIGKILL");
  // By then the lease has expired, unless it was renewed through another member.
  await sleep(1_000 * (LEASE_SECONDS + 5));
  const late = second.log.length;
  await until(second, "lock", async () => second.log.includes("the leader with the lock", late));
  expect(second.log.slice(offsets[1])).not.toMatch(/demot/i);
  expect(first.log.slice(offsets[0])).not.toMatch(/promot/i);
  await second.sql("insert into t values (3); checkpoint");
  await hasRows(first, 3);
  expect(await second.sql(state)).toBe(before);
}, 400_000);
