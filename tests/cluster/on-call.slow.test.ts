// The four drills of docs/operations/on-call.md, on three members with three engines.
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Client } from "@kvorum/client";
import { beforeAll, expect, test } from "vitest";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import { base64, ctlAt, datedWrite, stateOf } from "../support/on-call.ts";

const ROOT = "--user=root:hush";

let cluster: TestCluster;
let root: Client;
let batch: Client;
/** The last write before the deletion. */
let intact: { readonly revision: number; readonly time: string };

const ctl = (member: number) => ctlAt(cluster.at(member).endpoint);
const auditLogOf = (member: number) => `${cluster.at(member).spec.dataDir}.audit`;

beforeAll(async () => {
  cluster = await TestCluster.create({ programs: ["lmdb", "leveldb", "sqlite"].map(kvorumOn) });
  for (const [i, { spec }] of cluster.members.entries()) {
    Object.assign(spec, { args: ["--bcrypt-cost=4", `--audit-log=${auditLogOf(i)}`] });
  }
  await cluster.launchAll();
  const setUp = [
    ...["root", "batch"].flatMap((name) => [
      `user add ${name}:hush`,
      `role add ${name}`,
      `user grant-role ${name} ${name}`,
    ]),
    "role grant-permission batch readwrite /app/ --prefix",
    "auth enable",
  ];
  for (const line of setUp) expect((await ctl(0).text(line.split(" "))).code).toBe(0);
  const clientOf = (username: string, member: number) =>
    new Client({ endpoints: [cluster.at(member).endpoint], auth: { username, password: "hush" } });
  root = clientOf("root", 0);
  batch = clientOf("batch", 1);
  await Promise.all(Array.from({ length: 200 }, (_, i) => root.kv.put(`/app/config/${i}`, `${i}`)));
  return async () => {
    root.close();
    batch.close();
    await cluster.stop("SIGKILL");
  };
});

test("what fills it: du names the prefix, with the same numbers on every engine", async () => {
  for (let i = 0; i < 50; i++) await batch.kv.put(`/app/dumps/${i % 40}`, randomBytes(20_000));
  const usages = [];
  for (const member of [0, 1, 2]) {
    // A linearizable read, after which the member has applied everything.
    await ctl(member).json(ROOT, "get", "k");
    const { header, ...usage } = await ctl(member).json(ROOT, "du", "--depth=2");
    usages.push(usage);
  }
  const [{ prefixes, total }] = usages;
  expect(prefixes[0]).toMatchObject({ prefix: base64("/app/dumps/"), keys: 40, revisions: 50 });
  expect(prefixes[0].live_bytes / total.live_bytes).toBeGreaterThan(0.95);
  expect(Math.round(total.history_bytes / 20_000)).toBe(10);
  expect(usages.slice(1)).toEqual([usages[0], usages[0]]);
});

test("who loads it: top names the user, though they call another member", async () => {
  await Promise.all(Array.from({ length: 600 }, () => batch.kv.get("/app/config/1")));
  const { clients, methods, members } = await ctl(0).json(ROOT, "top", "--once");
  expect(members.map(({ state }: { state: string }) => state)).toEqual(["ok", "ok", "ok"]);
  expect(clients[0]).toMatchObject({ address: "127.0.0.1", user: "batch" });
  expect(methods[0]).toMatchObject({ method: "KV/Range" });
});

test("who deleted it: history gives the revision and time, the audit log the user", async () => {
  intact = await datedWrite(root, () => root.kv.put("/app/config/7", "last"));
  await cluster.at(2).stop("SIGKILL");
  const { revision } = (await batch.kv.delete("/app/config/", { prefix: true })).header;
  const [deletion, last] = (await ctl(0).json(ROOT, "history", "/app/config/7")).versions;
  expect([deletion, last]).toMatchObject([{ revision, deleted: true }, intact]);
  const auditLines = () => readFileSync(auditLogOf(1), "utf8").split("\n");
  const lineOf = () => auditLines().find((line) => line.includes(`"revision":${revision}`));
  await expect.poll(lineOf).toContain('"user":"batch"');
});

test("a member that missed a write doesn't date it, but the others do", async () => {
  // Times are exact to 1.5 s, so the write must be farther than that from both ends of the outage.
  await sleep(2_000);
  const missed = await datedWrite(root, () => root.kv.put("/missed", ""));
  await sleep(2_000);
  cluster.at(2).launch();
  await cluster.at(2).serving();
  const timeOf = async (...flags: string[]) =>
    (await ctl(2).json(ROOT, "history", "/missed", ...flags)).versions[0].time;
  expect(await timeOf()).toBeNull();
  expect(Math.abs(Date.parse(await timeOf("--cluster")) - Date.parse(missed.time))).toBeLessThan(
    1_500,
  );
  const { code, err } = await ctl(2).text([ROOT, "revert", "/missed", `--to-time=${missed.time}`]);
  expect([code, err]).toEqual([1, expect.stringContaining("the revision at that time is unknown")]);
});

test("undo: revert by time brings the prefix back, and the members agree", async () => {
  await batch.kv.put("/app/config/stray", "");
  const words = ["revert", "/app/config/", "--prefix", `--to-time=${intact.time}`, "--yes"];
  expect(await ctl(0).json(ROOT, ...words)).toMatchObject({
    to_revision: intact.revision,
    plan: { create: 200, delete: 1, transactions: 2 },
    result: { finished: true, written: 201, transactions: 2 },
  });
  const old = await stateOf(root, "/app/config/", intact.revision);
  expect(await stateOf(root, "/app/config/")).toEqual(old);
  await root.auth.disable();
  await cluster.equalHash();
});
