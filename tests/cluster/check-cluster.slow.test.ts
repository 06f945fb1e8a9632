// `kvorumctl check cluster` and `member remove NAME`, against real members.
import { fileURLToPath } from "node:url";
import { reservePort, scaled, scratchDirectory } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { startEmbedded } from "@kvorum/server";
import { beforeAll, describe, expect, onTestFinished, test } from "vitest";
import {
  type ClusterOptions,
  eventually,
  idOf,
  kvorumOn,
  TestCluster,
} from "../support/cluster.ts";
import {
  channelOf,
  makeCertificates,
  tlsArgs,
  whyNoCertificates,
} from "../support/cluster-certificates.ts";
import type { ClusterMember, Program } from "../support/cluster-member.ts";
import { isBefore37 } from "../support/etcd-release.ts";
import { ctlAt } from "../support/on-call.ts";
import { findEtcd, startKvorum } from "../support/processes.ts";
import { maintenance } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";

const WAIT = "--wait=90s";
/** For a check that must wait for a member which doesn't respond. */
const IMPATIENT = "--command-timeout=2s";
const ANY_CHANGE = "--strict-reconfig-check=false";
const LMDB = kvorumOn("lmdb");
const ETCD: Program = { kind: "etcd", path: findEtcd()! };
const noEtcd = findEtcd() === undefined || isBefore37() ? "there is no etcd 3.7" : undefined;

async function start(options: ClusterOptions): Promise<TestCluster> {
  const cluster = await TestCluster.start(options);
  onTestFinished(() => cluster.stop("SIGKILL"));
  return cluster;
}

function clientOf({ endpoint }: ClusterMember): Client {
  const client = new Client({ endpoints: [endpoint] });
  onTestFinished(() => client.close());
  return client;
}

async function check({ clientUrl }: ClusterMember, ...words: string[]) {
  const { code, out, err } = await ctlAt(clientUrl).text(["check", "cluster", "-wjson", ...words]);
  expect(out, err).not.toBe("");
  const report = JSON.parse(out);
  expect(code).toBe(report.sound ? 0 : 1);
  return report;
}

/** On a starved machine, a short timeout may also hit a sound member. No check may pass, though. */
function failedCheck(via: ClusterMember, expected: object) {
  return eventually("the expected report", 90_000, async () => {
    const { code, out } = await ctlAt(via.clientUrl).text([
      "check",
      "cluster",
      "-wjson",
      IMPATIENT,
    ]);
    if (code !== 0) expect(JSON.parse(out)).toMatchObject(expected);
    return code;
  }).then((code) => expect(code).toBe(1));
}

async function run({ clientUrl }: ClusterMember, line: string, ...words: string[]) {
  const { code, out, err } = await ctlAt(clientUrl).text([...line.split(" "), ...words]);
  expect(code, err).toBe(0);
  return out;
}

/** Overwrites, deletes and compacts at the newest revision while `action` runs. */
async function underLoad(client: Client, action: () => Promise<void>): Promise<void> {
  let isDone = false;
  const write = async (key: string) => {
    for (let i = 1; !isDone; i++) {
      const { header } = await (i % 5 === 0 ? client.kv.delete(key) : client.kv.put(key, `${i}`));
      if (key === "a" && i % 20 === 0) await client.kv.compact(header.revision);
    }
  };
  const writers = Promise.all(["a", "b", "c"].map(write));
  try {
    await action();
  } finally {
    isDone = true;
    await writers;
  }
}

async function expectNoFalseAlarm(cluster: TestCluster): Promise<void> {
  const revisions = new Set<number>();
  await underLoad(clientOf(cluster.at(1)), async () => {
    while (revisions.size < scaled(3)) {
      const { hashes } = await check(cluster.at(0), WAIT);
      expect(hashes.result).toBe("agree");
      revisions.add(hashes.revision);
    }
  });
}

describe("three engines", () => {
  const engines = ["lmdb?values=zstd", "leveldb", "sqlite"];
  const ok = { state: "ok" };
  let cluster: TestCluster;
  beforeAll(async () => {
    cluster = await TestCluster.start({ programs: engines.map(kvorumOn), args: [ANY_CHANGE] });
    return () => cluster.stop("SIGKILL");
  });

  test("are shown from one endpoint, with their roles and settings", async () => {
    const report = await check(cluster.at(0), WAIT);
    expect(report).toMatchObject({ sound: true, voters: 3, may_fail: 1, problems: [] });
    expect(report.members).toMatchObject(engines.map((engine) => ({ engine, state: "ok" })));
    const text = await run(cluster.at(0), "check cluster", WAIT);
    expect(text).toMatch(/infra0 +\w+ +(leader|follower) +ok +\d+ +\d+ +lmdb\?values=zstd\n/);
    expect(text.match(/ leader /g)).toHaveLength(1);
    expect(text).toContain("may fail: 1.\nThe hashes of 3 voters agree at revision 1.\n");
  });

  test("agree under writes and compactions", () => expectNoFalseAlarm(cluster));

  test("fail with a hung voter, which --wait waits for", async () => {
    cluster.at(2).signal("SIGSTOP");
    await failedCheck(cluster.at(0), {
      may_fail: 0,
      members: [ok, ok, { state: "unreachable" }],
      problems: [expect.stringContaining("the voter infra2 can't be reached")],
    });
    await cluster.at(2).stop("SIGKILL");
    const waiting = check(cluster.at(0), WAIT, IMPATIENT);
    cluster.at(2).launch();
    expect(await waiting).toMatchObject({ sound: true, may_fail: 1 });
  });

  test("are still shown without a quorum", async () => {
    for (const i of [1, 2]) cluster.at(i).signal("SIGSTOP");
    await failedCheck(cluster.at(0), {
      caught_up: 0,
      members: [{ state: "behind" }, { state: "unreachable" }, { state: "unreachable" }],
      hashes: { result: "not compared" },
    });
    for (const i of [1, 2]) cluster.at(i).signal("SIGCONT");
    expect(await check(cluster.at(0), WAIT)).toMatchObject({ sound: true });
  });

  test.each([
    ["NOSPACE", 1],
    ["CORRUPT", 2],
  ])("fail with the alarm %s", async (name, alarm) => {
    const request = { action: 1, memberID: await idOf(cluster.at(1)), alarm };
    await cluster.at(0).rpc.call(maintenance.alarm, request);
    const { problems } = await check(cluster.at(0));
    expect(problems).toContain(`the alarm ${name} is raised for infra1`);
    await run(cluster.at(0), "alarm disarm");
  });

  test("pass with a learner that never started, and name it", async () => {
    const url = `http://127.0.0.1:${await reservePort()}`;
    const added = await run(cluster.at(0), `member add late --learner --peer-urls=${url}`);
    const id = /Member +(\w+) added/.exec(added)![1]!;
    const { sound, warnings } = await check(cluster.at(0), WAIT);
    expect(sound).toBe(true);
    expect(warnings).toEqual([expect.stringMatching(`learner ${id} .*${url}.*block joiners`)]);
    expect(await ctlAt(cluster.at(0).endpoint).text(["member", "remove", ""])).toMatchObject({
      code: 128,
    });
    await run(cluster.at(0), "member remove", id);
  });

  test("fail with a voter that never started", async () => {
    await run(cluster.at(0), `member add late --peer-urls=http://127.0.0.1:${await reservePort()}`);
    const report = await check(cluster.at(0), "--hex");
    expect(report).toMatchObject({ sound: false, voters: 4, may_fail: 0 });
    expect(report.members[0]).toMatchObject({ state: "unstarted", role: "voter" });
    await run(cluster.at(0), "member remove", report.members[0].id);
  });

  test("fail if one of the endpoints belongs to another cluster", async () => {
    const stranger = await startKvorum("memory");
    onTestFinished(() => stranger.stop("SIGKILL").then(() => undefined));
    const ctl = ctlAt(cluster.at(0).endpoint, stranger.endpoint);
    const { code, out } = await ctl.text(["check", "cluster"]);
    expect([code, out]).toEqual([1, expect.stringContaining("belongs to another cluster")]);
  });
});

test("a member is not mistaken for the one that responds at its URL", async () => {
  const cluster = await TestCluster.create({ programs: [LMDB, LMDB] });
  onTestFinished(() => cluster.stop("SIGKILL"));
  const [first, second] = [cluster.at(0), cluster.at(1)];
  Object.assign(second.spec, { args: [`--advertise-client-urls=${first.clientUrl}`] });
  await cluster.launchAll();
  expect(await check(first)).toMatchObject({
    problems: [expect.stringMatching(/infra1 .*another member, \w+, responds/)],
    hashes: { result: "not compared" },
  });
  const given = `--endpoints=${second.endpoint}`;
  expect(await check(first, given, WAIT)).toMatchObject({ hashes: { result: "agree" } });
});

test("a member that applies one put wrongly is found, also under writes, and both raise an alert", async () => {
  const pathOf = (path: string) => fileURLToPath(new URL(path, import.meta.url));
  const main = pathOf("../../packages/server/src/main.ts");
  const command = () => [process.execPath, "--import", pathOf("../support/misapply.mjs"), main];
  // In a tie, neither member exits for a repair.
  const cluster = await start({
    programs: [
      { kind: "kvorum", engine: "lmdb", command },
      { kind: "kvorum", engine: "lmdb", mayRepair: true },
    ],
  });
  expect(await check(cluster.at(1), WAIT)).toMatchObject({ sound: true });
  const client = clientOf(cluster.at(1));
  await client.kv.put("misapplied", "right");
  const differing = { sound: false, hashes: { result: "differ" } };
  expect(await check(cluster.at(1), WAIT)).toMatchObject(differing);
  for (const member of cluster.members) {
    const metrics = async () => (await fetch(`${member.clientUrl}/metrics`)).text();
    await expect.poll(metrics, { interval: 300 }).toContain("\nkvorum_peers_diverged 1\n");
    expect(member.log).toContain("a member has written other data for the same entries");
  }
  await underLoad(client, async () => {
    expect(await check(cluster.at(1), WAIT)).toMatchObject(differing);
  });
});

test("nothing is claimed of an embedded voter without a client URL", async () => {
  const cluster = await TestCluster.create({ programs: [LMDB, LMDB] });
  onTestFinished(() => cluster.stop("SIGKILL"));
  const { initialCluster } = cluster;
  const { name, peerUrl, spec } = cluster.at(1);
  cluster.at(0).launch({ initialCluster, state: "new", token: "etcd-cluster" });
  await using _embedded = await startEmbedded({
    dataDir: spec.dataDir,
    listenClientUrl: false,
    flags: { name, "listen-peer-urls": peerUrl, "initial-cluster": initialCluster },
  });
  await cluster.at(0).serving();
  expect(await check(cluster.at(0))).toMatchObject({
    members: [{ state: "ok" }, { state: "unknown" }],
    problems: [expect.stringContaining("infra1 has no client URL")],
  });
});

testUnless(noEtcd)("etcd and Kvorum agree, also at the revision of a compaction", async () => {
  const cluster = await start({ programs: [ETCD, ETCD, LMDB] });
  await expectNoFalseAlarm(cluster);
  const { kv } = clientOf(cluster.at(0));
  const { revision } = (await kv.put("last", "v")).header;
  await kv.compact(revision, { physical: true });
  expect(await check(cluster.at(0), WAIT)).toMatchObject({
    hashes: { result: "agree", revision },
    members: [{ version: expect.any(String) }, { state: "ok" }, { engine: "lmdb" }],
  });
});

testUnless(whyNoCertificates())(
  "a learner is checked with TLS and a login, and removed by its name",
  async () => {
    const files = makeCertificates(scratchDirectory("certificates"));
    const args = [...tlsArgs(files), "--bcrypt-cost=4", ANY_CHANGE];
    const channel = channelOf(files);
    const cluster = await start({ programs: [LMDB, LMDB], scheme: "https", channel, args });
    const [voter, learner] = [cluster.at(0), await cluster.join(LMDB, { isLearner: true })];
    await eventually("a learner that serves", 90_000, () => idOf(learner));
    const tls = [`--cacert=${files.ca}`, `--cert=${files.cert}`, `--key=${files.key}`];
    const setUp = ["user add root:hush", "user grant-role root root", "user add ann:hush"];
    for (const line of [...setUp, "auth enable"]) await run(voter, line, ...tls);
    const root = [...tls, "--user=root:hush"];
    expect(await check(voter, WAIT, ...root)).toMatchObject({
      sound: true,
      members: [{}, {}, { role: "learner", state: "ok", engine: "lmdb", lag: expect.any(Number) }],
    });

    const errorAt = async ({ clientUrl }: ClusterMember, ...words: string[]) =>
      (await ctlAt(clientUrl).text(["check", "cluster", ...words])).err;
    for (const user of ["--user=ann:hush", "--user=root:wrong"]) {
      expect(await errorAt(voter, ...tls, user, "--wait=1h")).toContain("with the root role");
    }
    expect(await errorAt(learner, ...root)).toContain("give the endpoint of a voter");

    await learner.stop("SIGKILL");
    expect(await check(voter, WAIT, IMPATIENT, ...root)).toMatchObject({
      sound: true,
      warnings: [expect.stringMatching(/the learner infra2 can't be reached.*block joiners/)],
    });
    await run(voter, "member remove infra2", ...root);
    expect(await check(voter, WAIT, ...root)).toMatchObject({ members: [{}, {}], warnings: [] });
  },
  300_000,
);
