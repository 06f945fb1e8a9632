import dns from "node:dns";
import { cpSync } from "node:fs";
import { etcdserverpb } from "@kvorum/api";
import { scratchDirectory } from "@kvorum/base/testing";
import type { EmbeddedServer } from "@kvorum/server";
import { expect, onTestFinished, test, vi } from "vitest";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import { makeCertificates, whyNoCertificates } from "../support/cluster-certificates.ts";
import { makeLeader } from "../support/cluster-leader.ts";
import { EmbeddedCluster } from "../support/embedded-cluster.ts";
import { findEtcd } from "../support/processes.ts";
import { kv, maintenance, put } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";

/** --join over real connections. tests/sim/cluster-join.slow.test.ts has the kills and partitions. */

const { memberList } = etcdserverpb.ClusterDefinition.methods;
/** Saves the five seconds that each further voter would wait. */
const QUICK = { "strict-reconfig-check": false };

useSmallSegments();

async function membersOf({ client }: EmbeddedServer) {
  const { members } = await client.cluster.memberList();
  return Object.fromEntries(members.map((member) => [member.name, member]));
}

test("a cluster is founded, grows, heals and shrinks with one set of options", async () => {
  const cluster = await EmbeddedCluster.reserve(5);
  const options = { join: cluster.urls.slice(0, 3), flags: QUICK };
  const members = await Promise.all([0, 1, 2].map((i) => cluster.start(i, options)));
  await members[0]!.client.kv.put("key", "value");
  const unlisted = await cluster.start(3, options);
  expect(await unlisted.health()).toEqual({ isHealthy: true, reason: "" });
  const before = await membersOf(unlisted);

  await expect(cluster.start(4, { ...options, flags: { name: "m1" } })).rejects.toThrow(
    /its name belongs to member \w+ \("m1"/,
  );
  const flags = { name: "m1", "initial-advertise-peer-urls": cluster.urls[1]! };
  await expect(cluster.start(4, { ...options, flags })).rejects.toThrow(
    "a running member responds",
  );

  await members[0]!.stop();
  cpSync(cluster.dataDir(0), cluster.dataDir(9), { recursive: true });
  cluster.wipe(0);
  const healed = await cluster.start(0, options);
  expect((await healed.client.kv.get("key")).count).toBe(1);
  const after = await membersOf(healed);
  expect(after).toEqual({ ...before, m0: { ...before.m0, ID: after.m0!.ID } });
  expect(after.m0!.ID).not.toBe(before.m0!.ID);

  // Its former directory comes back, as a volume that is mounted late does.
  await healed.stop();
  const returned = await cluster.start(0, { ...options, dataDir: cluster.dataDir(9) });
  expect([before.m0!.ID, after.m0!.ID]).not.toContain((await membersOf(returned)).m0!.ID);
  expect(cluster.logs[0]).toMatch(/"old-data":"[^"]+member\/replaced-/);

  await returned.leave();
  expect(Object.keys(await membersOf(unlisted)).sort()).toEqual(["m1", "m2", "m3"]);
  expect([cluster.faults, await returned.health()]).toMatchObject([[], { reason: "STOPPED" }]);
  for (const dataDir of [cluster.dataDir(0), cluster.dataDir(9)]) {
    await expect(cluster.start(0, { ...options, dataDir })).rejects.toThrow(
      "removed from its cluster; to join again, start it with an empty data directory",
    );
  }
  cluster.wipe(0);
  expect(Object.keys(await membersOf(await cluster.start(0, options)))).toHaveLength(4);
});

test("two emptied members of three wait, say why, and join once the third is forced", async () => {
  const cluster = await EmbeddedCluster.reserve(3);
  const flags = { ...QUICK, "initial-cluster": cluster.initialCluster() };
  const members = await Promise.all([0, 1, 2].map((i) => cluster.start(i, { flags })));
  await members[2]!.client.kv.put("key", "value");
  for (const member of members) await member.stop();
  for (const i of [0, 1]) cluster.wipe(i);

  const options = { join: cluster.urls, flags: QUICK };
  const second = cluster.start(1, options);
  const givingUp = new AbortController();
  const first = cluster.start(0, { ...options, signal: givingUp.signal });
  const silent = new RegExp(`start them all: GET ${cluster.urls[2]}/members/join`);
  await expect.poll(() => cluster.logs[0]).toMatch(silent);
  givingUp.abort();
  await expect(first).rejects.toThrow("given up while it waited: a cluster is founded only when");

  const stopping = new AbortController();
  const third = cluster.start(2, { ...options, signal: stopping.signal });
  await expect.poll(() => cluster.logs[1]).toMatch(/no quorum.*--force-new-cluster/);
  stopping.abort();
  await expect(third).rejects.toThrow("given up");
  await cluster.start(2, { ...options, flags: { ...QUICK, "force-new-cluster": true } });
  expect((await (await second).client.kv.get("key")).count).toBe(1);
});

test("a sole member that began without a peer URL grows, and an operator's choices hold", async () => {
  const cluster = await EmbeddedCluster.reserve(4);
  const alone = await cluster.start(0, { flags: { "listen-peer-urls": undefined as never } });
  await expect(alone.leave()).rejects.toThrow("the last voter can't leave");
  await alone.stop();
  const options = { join: [cluster.urls[0]!], flags: QUICK };
  const first = await cluster.start(0, options);
  await (await cluster.start(1, options)).leave();

  // The cluster has no quorum until this voter starts.
  const voter = await first.client.cluster.memberAdd([cluster.urls[1]!]);
  cluster.wipe(1);
  await cluster.start(1, options);
  const learner = await first.client.cluster.memberAdd([cluster.urls[2]!], { isLearner: true });
  const started = await cluster.start(2, options);
  expect(await started.health()).toEqual({ isHealthy: false, reason: "LEARNER" });
  expect(await membersOf(first)).toMatchObject({
    m1: { ID: voter.member!.ID, isLearner: false },
    m2: { ID: learner.member!.ID, isLearner: true },
  });

  await started.stop();
  const queued = cluster.start(3, options);
  await expect.poll(() => cluster.logs[3]).toMatch(/is down: start it, or run .*member remove/);
  cluster.wipe(2);
  const replaced = await cluster.start(2, options);
  const { m2, m3 } = await membersOf(first);
  expect([m2!.isLearner, m2!.ID === learner.member!.ID, m3]).toEqual([true, false, undefined]);
  await expect.poll(() => first.client.cluster.memberPromote(m2!.ID).catch(() => {})).toBeDefined();
  await queued;
  expect((await replaced.health()).isHealthy).toBe(true);
});

async function enableAuthentication({ client }: EmbeddedServer): Promise<void> {
  await client.auth.userAdd("root", "secret");
  await client.auth.userGrantRole("root", "root");
  await client.auth.enable();
}

test("with authentication, only a known URL joins without a certificate", async () => {
  const cluster = await EmbeddedCluster.reserve(3);
  const [own, listed] = cluster.urls as [string, string];
  const closed = await cluster.start(0);
  await enableAuthentication(closed);
  const options = { join: [own, listed], flags: QUICK };
  const known = cluster.start(1, options);
  await expect
    .poll(() => cluster.logs[1])
    .toContain("no peer URL of a member that runs with --join");
  await closed.stop();
  await cluster.start(0, options);
  await known;
  await expect(cluster.start(2, options)).rejects.toThrow("authentication is on");
  // Naming a listed URL beside its own does not help, since it does not respond there.
  const flags = { "initial-advertise-peer-urls": [cluster.urls[2]!, listed] };
  await expect(cluster.start(2, { ...options, flags })).rejects.toThrow("its peer URL belongs to");
  const ask = (headers = {}) => fetch(`${own}/members/join`, { headers }).then(({ ok }) => ok);
  expect([await ask(), await ask({ origin: "http://example.com" })]).toEqual([true, false]);
});

test("members that are listed by name found a cluster, and join it under authentication", async () => {
  const { lookup } = dns;
  const loopback = (host: string, ...rest: [dns.LookupOptions, () => void]) =>
    lookup(host.endsWith(".test") ? "127.0.0.1" : host, ...rest);
  const spy = vi.spyOn(dns, "lookup").mockImplementation(loopback as typeof lookup);
  onTestFinished(() => spy.mockRestore());
  const cluster = await EmbeddedCluster.reserve(3);
  const join = cluster.urls.map((url, i) => url.replace("127.0.0.1", `m${i}.test`));
  const flags = { ...QUICK, "election-timeout": 500, "initial-cluster-token": "ours" };
  const members = await Promise.all([0, 1, 2].map((i) => cluster.start(i, { join, flags })));
  await members[2]!.leave();
  await enableAuthentication(members[0]!);
  cluster.wipe(2);

  const givingUp = new AbortController();
  const other = { ...flags, "initial-cluster-token": "theirs" };
  const stranger = cluster.start(2, { join, flags: other, signal: givingUp.signal });
  await expect.poll(() => cluster.logs[2]).toMatch(/m0 has --initial-cluster-token .*ours.*theirs/);
  givingUp.abort();
  await expect(stranger).rejects.toThrow("given up");
  await cluster.start(2, { join, flags });
});

testUnless(whyNoCertificates())("with authentication, a peer certificate admits", async () => {
  const cluster = await EmbeddedCluster.reserve(2, "https");
  const { ca, cert, key } = makeCertificates(scratchDirectory("certificates"));
  const flags = { "peer-cert-file": cert, "peer-key-file": key, "peer-trusted-ca-file": ca };
  const options = { join: [cluster.urls[0]!], flags };
  await enableAuthentication(await cluster.start(0, options));
  const joined = await cluster.start(1, options);
  const root = joined.createClient({ auth: { username: "root", password: "secret" } });
  expect((await root.cluster.memberList()).members).toHaveLength(2);
});

const etcd = findEtcd();

testUnless(etcd ? undefined : "no etcd")(
  "a member is replaced under an etcd leader, and its alarm goes with it",
  async () => {
    const programs = [{ kind: "etcd", path: etcd! } as const, kvorumOn("lmdb"), kvorumOn("sqlite")];
    const cluster = await TestCluster.start({ programs });
    try {
      const [theirs, sponsor, lost] = [cluster.at(0), cluster.at(1), cluster.at(2)];
      const join = cluster.members.map(({ peerUrl }) => peerUrl).join();
      await sponsor.stop();
      sponsor.launch({ join });
      await sponsor.serving();
      const idOf = async ({ name }: typeof lost) => {
        const { members } = await theirs.rpc.call(memberList, { linearizable: true });
        return members.find((member) => member.name === name && !member.isLearner)!.ID;
      };
      await makeLeader(cluster, theirs);
      const oldId = await idOf(lost);
      await lost.stop("SIGKILL");
      const { ACTIVATE } = etcdserverpb.AlarmRequest_AlarmAction;
      const alarm = { memberID: oldId, alarm: etcdserverpb.AlarmType.NOSPACE };
      await theirs.rpc.call(maintenance.alarm, { ...alarm, action: ACTIVATE });
      lost.wipe();
      lost.launch({ join });
      await lost.serving();
      expect(await idOf(lost)).not.toBe(oldId);
      await theirs.rpc.call(kv.put, put({ key: Buffer.from("key"), value: Buffer.from("value") }));
      await cluster.equalHash();
    } finally {
      await cluster.stop("SIGKILL");
    }
  },
);
