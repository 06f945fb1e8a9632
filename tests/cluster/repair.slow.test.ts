import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { scratchDirectory } from "@kvorum/base/testing";
import { expect, test } from "vitest";
import { run } from "../../packages/ctl/src/test-support.ts";
import { kvorumutl } from "../../packages/ctl/src/utl/kvorumutl-tool.ts";
import {
  type ClusterOptions,
  eventually,
  idOf,
  kvorumOn,
  settled,
  TestCluster,
} from "../support/cluster.ts";
import {
  channelOf,
  makeCertificates,
  tlsArgs,
  whyNoCertificates,
} from "../support/cluster-certificates.ts";
import type { ClusterMember } from "../support/cluster-member.ts";
import { DEADLINE_MS } from "../support/deadline.ts";
import { diskEngines } from "../support/engines.ts";
import { whyNotMixed } from "../support/etcd-release.ts";
import { ctlAt } from "../support/on-call.ts";
import { findEtcd } from "../support/processes.ts";
import { kv, maintenance, put, range } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";
import { deleteStore, flipValue, truncateAtValue } from "../support/store-damage.ts";
import { takenInTurn } from "../support/turns.ts";

/** Real members whose stores are damaged, and who repair them from their peers. */

const engines = diskEngines();
const VALUE = randomBytes(300);
/** Away from the value's ends, where an engine may split or compress it. */
const MARK = VALUE.subarray(140, 160);
const SNAPSHOTS = ["--snapshot-count", "10", "--snapshot-catchup-entries", "1"];

async function putMany(member: ClusterMember, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    const request = put({ key: randomBytes(8), value: randomBytes(50) });
    await settled(() => member.rpc.call(kv.put, request));
  }
}

/** Has the member take a leader's snapshot, so that its own WAL can no longer rebuild its store. */
async function leaveBehind(cluster: TestCluster, member: ClusterMember): Promise<void> {
  await member.stop();
  const others = cluster.running();
  const { raftIndex } = await (await cluster.leader()).rpc.call(maintenance.status, {});
  const mayKeepLog = ({ spec, log }: ClusterMember) =>
    spec.program.kind === "etcd" || /sent database snapshot|keeping the log/.test(log);
  // A member compacts its log as soon as it has saved a snapshot.
  const hasCompacted = ({ log }: ClusterMember) =>
    [...log.matchAll(/"snapshot-index":(\d+)/g)].some(([, at]) => Number(at) > raftIndex + 15);
  await putMany(others[0]!, 30);
  await eventually("compacted logs", DEADLINE_MS, async () => {
    if (others.some(mayKeepLog) || others.every(hasCompacted)) return true;
    return await putMany(others[0]!, 3).then(() => undefined);
  });
  // A new process doesn't know for which follower its log was kept.
  if (others.some(mayKeepLog)) {
    for (const other of others) await other.stop();
    for (const other of others) other.launch();
    await Promise.all(others.map((other) => other.serving()));
  }
  member.launch();
  await member.serving();
  expect(member.log).toContain("applied snapshot");
}

async function withCluster(
  options: ClusterOptions,
  work: (cluster: TestCluster) => Promise<void>,
): Promise<void> {
  const cluster = await TestCluster.start({
    ...options,
    programs: options.programs.map((program) => ({ ...program, mayRepair: true })),
    args: [...SNAPSHOTS, ...(options.args ?? [])],
  });
  try {
    await settled(() =>
      cluster.at(0).rpc.call(kv.put, put({ key: Buffer.from("k"), value: VALUE })),
    );
    await work(cluster);
  } finally {
    await cluster.stop("SIGKILL");
  }
}

async function expectRepaired(cluster: TestCluster, members: ClusterMember[]): Promise<void> {
  await Promise.all(members.map((member) => member.serving()));
  for (const { rpc, log } of members) {
    expect(log).toMatch(/"repaired the store","source":"member /);
    const { kvs } = await settled(() => rpc.call(kv.range, range({ key: Buffer.from("k") })));
    expect(kvs[0]?.value).toEqual(VALUE);
  }
  await cluster.equalHash();
}

test.each(takenInTurn(engines))(
  "a member on %s repairs a corrupt and a truncated store from a peer, and stays the same member",
  (engine) => {
    const programs = [engine, "lmdb", "lmdb"].map(kvorumOn);
    return withCluster({ programs }, async (cluster) => {
      const member = cluster.at(0);
      const id = await idOf(member);
      await leaveBehind(cluster, member);
      for (const damage of [flipValue, truncateAtValue]) {
        await member.stop();
        damage(member.spec.dataDir, MARK);
        await putMany(cluster.at(1), 3);
        member.launch();
        await expectRepaired(cluster, [member]);
        expect(await idOf(member)).toBe(id);
      }
    });
  },
);

testUnless(whyNoCertificates())(
  "two damaged members of three recover from the third, over TLS and between engines",
  () => {
    const certificates = makeCertificates(scratchDirectory("repair"));
    const programs = [0, 1, 2].map((i) => kvorumOn(engines[i % engines.length]!));
    const tls = { scheme: "https", channel: channelOf(certificates) } as const;
    return withCluster({ programs, ...tls, args: tlsArgs(certificates) }, async (cluster) => {
      const [first, second, donor] = cluster.members as [
        ClusterMember,
        ClusterMember,
        ClusterMember,
      ];
      await leaveBehind(cluster, first);
      await leaveBehind(cluster, second);
      // Only the WALs of the damaged members have the last writes.
      await cluster.equalHash();
      await donor.stop();
      await putMany(first, 3);
      const count = range({ key: Buffer.from([0]), rangeEnd: Buffer.from([0]), countOnly: true });
      const before = await first.rpc.call(kv.range, count);
      await cluster.stopProcesses();
      deleteStore(first.spec.dataDir);
      flipValue(second.spec.dataDir, MARK);
      for (const member of [first, second]) member.launch();
      for (const member of [first, second]) {
        await expect.poll(() => member.log).toContain("waiting for a source");
      }
      donor.launch();
      await expectRepaired(cluster, [first, second]);
      expect((await donor.rpc.call(kv.range, count)).count).toBe(before.count);
    });
  },
);

test("a member that waits for a source is alive, is not ready, says why, and stops at a signal", () =>
  withCluster({ programs: Array(3).fill(kvorumOn("lmdb")) }, async (cluster) => {
    const member = cluster.at(0);
    await leaveBehind(cluster, member);
    await cluster.stopProcesses();
    flipValue(member.spec.dataDir, MARK);
    member.launch();
    await expect.poll(() => member.log).toContain("kvorumutl repair");
    const get = async (path: string) => {
      const response = await fetch(member.clientUrl + path);
      return `${response.status} ${await response.text()}`;
    };
    expect(await get("/livez")).toMatch(/^200/);
    expect(await get("/readyz")).toMatch(/^503.*being repaired \(.*wrong checksum/s);
    expect(await get("/metrics")).toMatch(/kvorum_repair_in_progress\{reason=".*checksum.*\} 1/);
    await member.stop("SIGINT");
    expect(member.log).not.toContain('"fatal"');
    member.launch();
    await expect.poll(() => member.log).toContain("waiting for a source");
    // A request waits for the member, as at any start.
    const body = JSON.stringify({ key: btoa("k") });
    const deferred = fetch(`${member.clientUrl}/v3/kv/range`, { method: "POST", body });
    cluster.at(1).launch();
    expect(await (await deferred).text()).toContain(VALUE.toString("base64"));
  }));

testUnless(whyNotMixed())(
  "among members of etcd, a start names the command, which takes a snapshot of etcd",
  () => {
    const etcd = { kind: "etcd", path: findEtcd() ?? "" } as const;
    return withCluster({ programs: [kvorumOn("lmdb"), etcd, etcd] }, async (cluster) => {
      const member = cluster.at(0);
      const file = join(scratchDirectory("repair"), "snapshot.db");
      const repairFrom = async (...flags: string[]) => {
        const saved = await ctlAt(cluster.at(1).endpoint).text(["snapshot", "save", file]);
        expect(saved).toMatchObject({ code: 0 });
        const dataDir = ["--data-dir", member.spec.dataDir];
        return run(kvorumutl, ["repair", ...dataDir, "--snapshot", file, ...flags]);
      };
      await leaveBehind(cluster, member);
      await member.stop();
      deleteStore(member.spec.dataDir);
      await putMany(cluster.at(1), 3);
      member.launch();
      expect(await member.exited).toBe(1);
      expect(member.log).toMatch(/can't donate a store.*kvorumutl repair --data-dir/);
      expect(await repairFrom()).toMatchObject({
        code: 1,
        err: expect.stringContaining("--force"),
      });
      expect(await repairFrom("--force")).toMatchObject({ code: 0 });
      member.launch();
      await member.serving();
      await cluster.equalHash();
    });
  },
);
