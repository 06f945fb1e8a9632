import { join } from "node:path";
import { loadEngine } from "@kvorum/backends";
import { type FileSystem, MemoryFileSystem } from "@kvorum/base";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import { reservePort, scratchDirectory } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { expect } from "vitest";
import { dataDirPaths } from "../../packages/server/src/data-dir/data-dir-paths.ts";
import { startEmbedded } from "../../packages/server/src/embed.ts";
import { convertToEtcd } from "../../packages/server/src/operations/adopt/convert-to-etcd.ts";
import { readAsEtcd } from "../../packages/server/src/operations/adopt/testing/etcd-start.ts";
import {
  MEMBERS_MAX,
  Scenario,
  seedsToRun,
} from "../../packages/server/src/operations/adopt/testing/scenario.ts";
import { recordingLogger } from "../../packages/server/src/shared/observe/testing/recording-logger.ts";
import { eventually } from "../support/cluster.ts";
import { etcdOf } from "../support/etcd-adoption.ts";
import { launchServer } from "../support/processes.ts";
import { takenInTurn } from "../support/turns.ts";

/**
 * Seeded scenarios with leader changes, overwritten tails, received snapshots and
 * --force-new-cluster go to the real etcd, come back, and go again.
 * KVORUM_SEED=7 replays one, and KVORUM_SEEDS=200 runs that many.
 */

const [etcd37, etcd36] = [etcdOf("3.7"), etcdOf("3.6")];
const TIMEOUT_MS = 180_000;
const QUICK_ELECTION = ["--heartbeat-interval", "10", "--election-timeout", "100"];

/** Nothing listens there: the other members are down. */
const peerUrls: string[] = [];
while (peerUrls.length < MEMBERS_MAX) peerUrls.push(`http://127.0.0.1:${await reservePort()}`);

interface Member {
  readonly dataDir: string;
  readonly walDir: string;
  /** What was acknowledged, oldest first. */
  readonly puts: (readonly [key: string, value: string])[];
}

/** Starts etcd, and returns its Raft state as it logs it before any election. */
async function launchEtcd(path: string, { dataDir, walDir }: Member, more: string[] = []) {
  const args = ["--wal-dir", walDir, ...QUICK_ELECTION, ...more];
  const etcd = await launchServer(path, { dataDir, args });
  const line = /newRaft .*term: (\d+), commit: (\d+), .*lastindex: (\d+), lastterm: (\d+)/;
  const [term, commit, lastIndex, lastTerm] = await eventually("newRaft", 60_000, async () => {
    const found = line.exec(etcd.log())?.slice(1).map(Number);
    return found ?? (etcd.process.exitCode === null ? undefined : []);
  });
  expect(term, etcd.log()).toBeDefined();
  return { etcd, raft: { term, commit, lastIndex, lastTerm } };
}

/** Compares the content and the revision with what was acknowledged, and writes some more. */
async function checkAndWrite(endpoint: string, { puts }: Member, who: string) {
  const client = new Client({ endpoints: [endpoint] });
  try {
    const { header, kvs } = await client.kv.get("", { prefix: true });
    const found = kvs.map(({ key, value, modRevision }) => [`${key}`, `${modRevision} ${value}`]);
    const expected = puts.map(([key, value], i) => [key, `${i + 2} ${value}`]);
    expect(Object.fromEntries(found), who).toEqual(Object.fromEntries(expected));
    expect(header.revision, who).toBe(puts.length + 1);
    for (const key of ["k1", "k9", "k1"]) {
      await client.kv.put(key, who);
      puts.push([key, who]);
    }
    return await client.maintenance.status();
  } finally {
    await client.close();
  }
}

async function goBack({ dataDir, walDir }: Member): Promise<void> {
  await convertToEtcd({
    fs: nodeFileSystem,
    dataDir,
    walDir,
    from: await loadEngine("lmdb"),
    quotaBytes: undefined,
    clock: nodeClock,
    logger: recordingLogger(),
  });
}

function adopt({ dataDir, walDir }: Member) {
  const flags = { "adopt-etcd-data": true, "wal-dir": walDir };
  return startEmbedded({ dataDir, backend: "lmdb", flags });
}

async function thereAndBack(firstEtcd: string, seed: number): Promise<void> {
  const scratch = scratchDirectory("way-back");
  const paths = dataDirPaths(join(scratch, "data"), seed % 2 ? undefined : join(scratch, "wal"));
  const owner = await loadEngine("lmdb");
  const scenario = await Scenario.write({ fs: nodeFileSystem, paths, seed, owner, peerUrls });
  const { term, commit, log } = scenario;
  // A sole member commits its whole log. Any other needs --force-new-cluster, which drops the tail.
  const isSole = scenario.membersAt(commit).length === 1;
  const puts = scenario.putsAt(isSole ? log.length : commit);
  const member = { dataDir: paths.path, walDir: paths.walDirectory, puts };

  await goBack(member);
  const snapshots = ["--snapshot-count", seed % 3 ? "10000" : "2"];
  let { etcd, raft } = await launchEtcd(firstEtcd, member, snapshots);
  const last = { lastIndex: log.length, lastTerm: log.at(-1)!.term };
  expect(raft, scenario.events.join(", ")).toEqual({ term, commit, ...last });
  if (!isSole) {
    await etcd.stop("SIGKILL");
    ({ etcd } = await launchEtcd(firstEtcd, member, [...snapshots, "--force-new-cluster"]));
  }
  await etcd.serving();
  await checkAndWrite(etcd.endpoint, member, "etcd");
  await etcd.stop(seed % 5 < 2 ? "SIGKILL" : "SIGTERM");

  const kvorum = await adopt(member);
  const status = await checkAndWrite(kvorum.endpoints[0]!, member, "Kvorum").finally(kvorum.stop);

  await goBack(member);
  ({ etcd, raft } = await launchEtcd(etcd37.path, member));
  expect(raft).toMatchObject({ term: status.raftTerm, lastTerm: status.raftTerm });
  // The rise of the cluster version may have followed the status.
  expect([0, 1]).toContain(raft.lastIndex! - status.raftIndex);
  await etcd.serving();
  await checkAndWrite(etcd.endpoint, member, "etcd again").finally(() => etcd.stop());
}

// Without the rewrite of the WAL, etcd revives entries in these.
for (const seed of seedsToRun([8, 9, 12, 14])) {
  for (const release of takenInTurn(["3.7", "3.6"])) {
    const { path, test } = release === "3.7" ? etcd37 : etcd36;
    test(`seed ${seed}, with etcd ${release}`, () => thereAndBack(path, seed), TIMEOUT_MS);
  }
}

/** A stopped sole member of etcd whose WAL has replaced entries after its last snapshot. */
async function etcdWithReplacedTail(): Promise<Member> {
  const paths = dataDirPaths(join(scratchDirectory("replaced"), "data"));
  const write = (fs: FileSystem, seed: number) =>
    Scenario.write({ fs, paths, seed, owner: "etcd", peerUrls });
  for (let seed = 1; ; seed++) {
    const fs = new MemoryFileSystem();
    const scenario = await write(fs, seed);
    const { log, commit, events } = scenario;
    if (scenario.membersAt(commit).length > 1 || events.includes("snapshots out of order"))
      continue;
    const { snapshot, entries } = await readAsEtcd(fs, paths);
    if (snapshot.index + entries.length === log.length) continue;
    await write(nodeFileSystem, seed);
    return { dataDir: paths.path, walDir: paths.walDirectory, puts: scenario.putsAt(log.length) };
  }
}

etcd37.test("a WAL that etcd would misread is adopted without the replaced entries", async () => {
  const member = await etcdWithReplacedTail();
  const kvorum = await adopt(member);
  await checkAndWrite(kvorum.endpoints[0]!, member, "Kvorum").finally(kvorum.stop);
});

etcd37.test("once etcd has revived them, it is adopted only after a snapshot", async () => {
  const member = await etcdWithReplacedTail();
  const serveOnce = async (flags: string[]) => {
    const { etcd } = await launchEtcd(etcd37.path, member, flags);
    await etcd.serving();
    await etcd.stop();
  };
  await serveOnce([]);
  await expect(adopt(member)).rejects.toThrow("etcd has revived the replaced entries");
  await serveOnce(["--snapshot-count", "1"]);
  await (await adopt(member)).stop();
});
