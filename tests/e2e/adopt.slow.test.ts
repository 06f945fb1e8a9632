import * as fs from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { reservePort, runProgram, scratchDirectory } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { expect } from "vitest";
import { eventually } from "../support/cluster.ts";
import { copyDirectory } from "../support/copy-directory.ts";
import { diskEngines } from "../support/engines.ts";
import {
  ADOPT,
  convertToEtcd,
  etcdOf,
  fingerprintOf,
  utl,
  versionsAt,
} from "../support/etcd-adoption.ts";
import { onceEach } from "../support/once-each.ts";
import {
  findRestorer,
  launchKvorum,
  type ServerProcess,
  startEtcd,
  startKvorum,
} from "../support/processes.ts";
import { maintenance, Rpc } from "../support/rpc.ts";
import { takenInTurn } from "../support/turns.ts";

/** A sole member changes between the real etcd and Kvorum, on one data directory. */

const GATED = fileURLToPath(new URL("../support/gated-engine.mjs", import.meta.url));
const [etcd37, etcd36, etcd35] = [etcdOf("3.7"), etcdOf("3.6"), etcdOf("3.5")];
const withV2 = etcdOf("with v2");
/** With this, only the WAL has the last puts of a server that is killed. */
const NO_COMMITS = ["--backend-batch-interval", "1h"];
const TIMEOUT_MS = 180_000;

async function using<Result>(
  { endpoint }: ServerProcess,
  use: (client: Client) => Promise<Result>,
  auth?: { username: string; password: string },
): Promise<Result> {
  const client = new Client({ endpoints: [endpoint], ...(auth && { auth }) });
  return use(client).finally(() => client.close());
}

async function fill(client: Client): Promise<void> {
  const { ID: lease } = await client.lease.grant(3_600);
  await client.kv.put("leased", "v", { lease });
  for (let i = 0; i < 30; i++) await client.kv.put(`k${i % 10}`, `${i}`.repeat(5_000));
  await client.kv.delete("k3");
  await client.kv.compact(10, { physical: true });
}

/** It does not ask for a hash, which would make etcd commit. */
async function stateOf(client: Client) {
  const { header, kvs } = await client.kv.get("", { prefix: true });
  const leased = kvs.find(({ key }) => String(key) === "leased")!;
  return {
    ids: [header.clusterId, header.memberId],
    revision: header.revision,
    kvs: kvs.map(({ key, value, modRevision }) => `${key} ${modRevision} ${value.length}`),
    pastVersion: (await client.kv.get("k3", { revision: 20 })).kvs[0]?.version,
    lease: (await client.lease.timeToLive(leased.lease, { keys: true })).keys.map(String),
  };
}

/** @returns the hash before some more puts, and the state after them */
async function writeTail(client: Client, prefix: string) {
  const { hash, header } = await client.maintenance.hashKv(0);
  for (let i = 0; i < 20; i++) await client.kv.put(`${prefix}/${i}`, "v");
  return { hash, hashedAt: header.revision, state: await stateOf(client) };
}

async function expectSame(client: Client, written: Awaited<ReturnType<typeof writeTail>>) {
  expect(await stateOf(client)).toEqual(written.state);
  expect((await client.maintenance.hashKv(written.hashedAt)).hash).toBe(written.hash);
}

async function stoppedEtcd(path: string, args: string[] = []) {
  const etcd = await startEtcd(path, { args });
  await using(etcd, fill);
  const written = await using(etcd, (client) => writeTail(client, "etcd"));
  await etcd.stop();
  return { dataDir: etcd.dataDir, written };
}

const original = onceEach(stoppedEtcd);

async function copyOfStoppedEtcd() {
  const { dataDir: from, written } = await original(etcd37.path);
  const dataDir = join(scratchDirectory("etcd"), "data");
  copyDirectory(from, dataDir);
  return { dataDir, written };
}

/** @returns the log of a start that fails and leaves the directory unchanged */
async function refusal(dataDir: string, args = [ADOPT]): Promise<string> {
  const before = fingerprintOf(dataDir);
  const node = await launchKvorum("lmdb", { dataDir, args });
  await expect(node.serving()).rejects.toThrow("ended with 1");
  expect(fingerprintOf(dataDir)).toEqual(before);
  return node.log();
}

for (const engine of takenInTurn(diskEngines())) {
  etcd37.test(
    `a killed etcd with users and --wal-dir becomes ${engine}, is killed, and goes back`,
    async () => {
      const walDir = ["--wal-dir", join(scratchDirectory("wal"), "wal")];
      const args = [...walDir, ...NO_COMMITS, "--bcrypt-cost", "4", "--snapshot-count", "30"];
      const root = { username: "root", password: "secret" };
      const ann = { username: "ann", password: "hers" };
      const etcd = await startEtcd(etcd37.path, { args: args.slice(0, -2) });
      const { dataDir } = etcd;
      await using(etcd, async (client) => {
        await fill(client);
        for (const { username, password } of [root, ann]) {
          await client.auth.userAdd(username, password);
        }
        await client.auth.userGrantRole("root", "root");
        await client.auth.enable();
      });
      const first = await using(etcd, (client) => writeTail(client, "etcd"), root);
      await etcd.stop("SIGKILL");

      const options = { dataDir, args: [...args, ADOPT, "--log-level", "info"] };
      const node = await startKvorum(engine, options);
      const keptIndex = Number(/"kept the database of etcd".*"index":(\d+)/.exec(node.log())?.[1]);
      const lastIndex = Number(/"commit-index":(\d+)/.exec(node.log())?.[1]);
      expect(lastIndex - keptIndex, "entries that only the WAL had").toBeGreaterThan(15);
      await using(node, (client) => expectSame(client, first), root);
      const read = (client: Client) => client.kv.get("k1");
      await expect(using(node, read, ann)).rejects.toThrow("permission denied");
      await node.stop();

      const again = await startKvorum(engine, options);
      expect(again.log(), "the same command line").not.toContain("adopting");
      const second = await using(again, (client) => writeTail(client, "kvorum"), root);
      await again.stop("SIGKILL");

      expect(await convertToEtcd(dataDir, ...walDir)).toContain("etcd 3.7 can start");
      expect(await convertToEtcd(dataDir, ...walDir)).toContain("already is");
      const back = await startEtcd(etcd37.path, { dataDir, args });
      await using(back, (client) => expectSame(client, second), root);
      await expect(using(back, read, ann)).rejects.toThrow("permission denied");
      await back.stop();
    },
    TIMEOUT_MS,
  );
}

etcd37.test(
  "the kept database restores, and a directory fresh from that restore is adopted",
  async () => {
    const { dataDir: old, written } = await copyOfStoppedEtcd();
    await (await startKvorum("lmdb", { dataDir: old, args: [ADOPT] })).stop();
    const dataDir = join(scratchDirectory("restored"), "data");
    await runProgram(findRestorer(etcd37.path), [
      ...["snapshot", "restore", join(old, "member", "etcd-backup.db"), "--skip-hash-check"],
      ...["--data-dir", dataDir, "--initial-cluster-token", "other"],
    ]);
    const node = await startKvorum("leveldb", { dataDir, args: [ADOPT] });
    await using(node, async (client) => {
      expect({ ...(await stateOf(client)), ids: [] }).toEqual({ ...written.state, ids: [] });
      expect((await client.maintenance.hashKv(written.hashedAt)).hash).toBe(written.hash);
      await client.kv.put("after", "v");
    });
    await node.stop();
  },
  TIMEOUT_MS,
);

etcd37.test(
  "a running etcd is refused, and so is a stopped one without the flag",
  async () => {
    const etcd = await startEtcd(etcd37.path);
    const { dataDir } = etcd;
    await using(etcd, fill);
    // Frozen, so that its files stay as they are.
    etcd.process.kill("SIGSTOP");
    const log = await refusal(dataDir).finally(() => etcd.process.kill("SIGCONT"));
    expect(log).toMatch(/"level":"error".*another process is using .* Stop etcd/);
    expect(log, "Bitnami's scripts would delete the directory").not.toContain('"fatal"');
    await etcd.stop();
    for (const args of [[], [`${ADOPT}=false`]]) {
      expect(await refusal(dataDir, args)).toContain(`start Kvorum with ${ADOPT}`);
    }
  },
  TIMEOUT_MS,
);

etcd37.test(
  "an adoption responds to probes, keeps etcd out, and leaves etcd's directory if it is cut off",
  async () => {
    const { dataDir, written } = await copyOfStoppedEtcd();
    const member = join(dataDir, "member");
    const gate = join(dataDir, "gate");
    fs.writeFileSync(gate, "");
    const metrics = `http://127.0.0.1:${await reservePort()}`;
    const args = [ADOPT, "--listen-metrics-urls", metrics, "--log-level", "info"];
    const node = await launchKvorum(GATED, { dataDir, args });
    await eventually("progress", 60_000, async () =>
      node.log().includes("conversion in progress") ? true : undefined,
    );
    const status = async (path: string) => (await fetch(metrics + path)).status;
    expect([await status("/livez"), await status("/readyz")]).toEqual([200, 503]);
    await expect(startEtcd(etcd37.path, { dataDir })).rejects.toThrow("failed to open WAL");
    await node.stop("SIGKILL");
    fs.rmSync(gate);

    const etcd = await startEtcd(etcd37.path, { dataDir });
    await using(etcd, (client) => expectSame(client, written));
    const more = await using(etcd, (client) => writeTail(client, "more"));
    await etcd.stop();
    const last = await startKvorum("lmdb", { dataDir, args: [ADOPT] });
    await using(last, (client) => expectSame(client, more));
    await last.stop();
    expect(fs.readdirSync(member).filter((name) => name.startsWith("db"))).toHaveLength(1);
  },
  TIMEOUT_MS,
);

etcd37.test(
  "etcd's files, copied back over Kvorum's as kubeadm does, are refused until one side is chosen",
  async () => {
    const { dataDir, written } = await copyOfStoppedEtcd();
    const backup = join(scratchDirectory("backup"), "data");
    copyDirectory(dataDir, backup);
    const node = await startKvorum("lmdb", { dataDir, args: [ADOPT] });
    await using(node, (client) => client.kv.put("later", "v"));
    await node.stop();
    // `cpSync` would follow the link that stands there.
    fs.unlinkSync(join(dataDir, "member", "snap", "db"));
    fs.cpSync(backup, dataDir, { recursive: true });
    for (const args of [[], [ADOPT]]) expect(await refusal(dataDir, args)).toContain("copied back");
    await expect(convertToEtcd(dataDir)).rejects.toThrow("copied back");

    const copy = join(scratchDirectory("copy"), "data");
    const file = `${copy}.snap`;
    copyDirectory(dataDir, copy);
    fs.rmSync(join(copy, "member", "snap", "db"));
    expect(await refusal(dataDir, [])).toContain("--data-dir COPY --accept-wal-loss");
    await utl("snapshot", "save", file, "--data-dir", copy, "--accept-wal-loss");
    const { revision } = JSON.parse(await utl("snapshot", "status", file, "-w", "json"));
    expect(revision, "Kvorum's store has the later put").toBe(written.state.revision + 1);

    fs.rmSync(join(dataDir, "member", "engine.json"));
    const again = await startKvorum("lmdb", { dataDir, args: [ADOPT] });
    await using(again, (client) => expectSame(client, written));
    await again.stop();
  },
  TIMEOUT_MS,
);

etcd37.test(
  "a member that has always been Kvorum becomes etcd",
  async () => {
    const node = await startKvorum("leveldb?values=zstd");
    await using(node, fill);
    const written = await using(node, (client) => writeTail(client, "kvorum"));
    await expect(convertToEtcd(node.dataDir, "--timeout", "100ms")).rejects.toThrow("another proc");
    await node.stop();
    expect(await convertToEtcd(node.dataDir, "--dry-run")).toContain("Nothing was converted");
    await convertToEtcd(node.dataDir);
    const etcd = await startEtcd(etcd37.path, { dataDir: node.dataDir });
    await using(etcd, (client) => expectSame(client, written));
    await etcd.stop();
  },
  TIMEOUT_MS,
);

etcd36.test(
  "etcd 3.6 takes its member back after a downgrade",
  async () => {
    const { dataDir, written } = await stoppedEtcd(etcd36.path, ["--snapshot-count", "10"]);
    const node = await startKvorum("lmdb", { dataDir, args: [ADOPT] });
    await using(node, (client) => expectSame(client, written));
    const reaches = (version: string) =>
      eventually(version, 60_000, async () => {
        const { etcdcluster, storage } = await versionsAt(`http://${node.endpoint}`);
        return etcdcluster === version && storage === version ? true : undefined;
      });
    await reaches("3.7.0");
    const rpc = new Rpc(node.endpoint);
    await rpc.call(maintenance.downgrade, { action: 1, version: "3.6" }).finally(() => rpc.close());
    await reaches("3.6.0");
    const second = await using(node, (client) => writeTail(client, "kvorum"));
    await node.stop();
    expect(await convertToEtcd(dataDir)).toContain("etcd 3.6 or 3.7 can start");
    const back = await startEtcd(etcd36.path, { dataDir });
    await using(back, (client) => expectSame(client, second));
    await back.stop();
  },
  TIMEOUT_MS,
);

etcd35.test(
  "a killed etcd 3.5 is adopted with its log's tail",
  async () => {
    const etcd = await startEtcd(etcd35.path, { args: NO_COMMITS });
    await using(etcd, fill);
    const written = await using(etcd, (client) => writeTail(client, "etcd"));
    await etcd.stop("SIGKILL");
    const node = await startKvorum("lmdb", { dataDir: etcd.dataDir, args: [ADOPT] });
    await using(node, (client) => expectSame(client, written));
    await node.stop();
  },
  TIMEOUT_MS,
);

etcd35.test.for([
  ["its log", "100000", "its log has requests of the v2 API"],
  ["its .snap file", "2", "it has keys of the v2 API"],
])("a v2 key of etcd 3.5 is refused in %s", { timeout: TIMEOUT_MS }, async ([, count, text]) => {
  const etcd = await startEtcd(etcd35.path, { args: ["--enable-v2", "--snapshot-count", count!] });
  const body = new URLSearchParams({ value: "v" });
  expect((await fetch(`http://${etcd.endpoint}/v2/keys/a`, { method: "PUT", body })).ok).toBe(true);
  await using(etcd, fill);
  await etcd.stop();
  expect(await refusal(etcd.dataDir)).toContain(text);
});

etcd35.test(
  "a v2 key of etcd 3.5 is refused if the newest .snap file is empty or gone",
  async () => {
    const etcd = await startEtcd(etcd35.path, { args: ["--enable-v2", "--snapshot-count", "5"] });
    const put = { method: "PUT", body: new URLSearchParams({ value: "v" }) };
    expect((await fetch(`http://${etcd.endpoint}/v2/keys/a`, put)).ok).toBe(true);
    await using(etcd, fill);
    await etcd.stop();
    const snap = join(etcd.dataDir, "member", "snap");
    const files = fs
      .readdirSync(snap)
      .filter((name) => name.endsWith(".snap"))
      .sort()
      .map((name) => join(snap, name));
    fs.truncateSync(files.at(-1)!);
    expect(await refusal(etcd.dataDir)).toContain("it has keys of the v2 API");
    for (const file of files) fs.rmSync(file);
    expect(await refusal(etcd.dataDir)).toContain("its log has requests of the v2 API");
  },
  TIMEOUT_MS,
);

withV2.test(
  "etcd 3.4 is refused",
  async ({ skip }) => {
    const { stdout } = await runProgram(withV2.path, ["--version"]);
    if (!stdout.includes("Version: 3.4")) {
      console.log(`skipped: ${withV2.path} is not etcd 3.4`);
      skip();
    }
    const etcd = await startEtcd(withV2.path);
    await using(etcd, fill);
    await etcd.stop();
    expect(await refusal(etcd.dataDir)).toMatch(/3.4 or older.*kvorumutl snapshot restore/);
  },
  TIMEOUT_MS,
);
