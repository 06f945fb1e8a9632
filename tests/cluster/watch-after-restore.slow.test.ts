import { once } from "node:events";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { scaled, scratchDirectory, spawnProgram } from "@kvorum/base/testing";
import { Client } from "@kvorum/client";
import { describe, expect, onTestFinished, test } from "vitest";
import { run } from "../../packages/ctl/src/test-support.ts";
import { kvorumutl } from "../../packages/ctl/src/utl/kvorumutl-tool.ts";
import { useSmallSegments } from "../../packages/server/src/data-dir/testing/small-segments.ts";
import { kvorumOn, TestCluster } from "../support/cluster.ts";
import type { ClusterMember, Program } from "../support/cluster-member.ts";
import { ctlAt } from "../support/on-call.ts";
import { findEtcd } from "../support/processes.ts";
import { kv, put } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";
import { Relay } from "../ui/relay.ts";

/** A watch resumes in its own history, whatever member it finds, and in no other. */

useSmallSegments();

const KVORUMCTL = fileURLToPath(new URL("../../packages/ctl/bin/kvorumctl.js", import.meta.url));
const KVORUM = kvorumOn("lmdb");
const CHANGED = { refusal: "historyChanged", code: "FAILED_PRECONDITION" };
const etcd = findEtcd();

async function start(programs: readonly Program[], args: string[] = []): Promise<TestCluster> {
  const cluster = await TestCluster.start({ programs, args });
  onTestFinished(() => cluster.stop("SIGKILL"));
  return cluster;
}

function clientOf(...endpoints: string[]): Client {
  const client = new Client({ endpoints });
  onTestFinished(() => client.close());
  return client;
}

async function relayTo({ endpoint }: ClusterMember): Promise<Relay> {
  const relay = await Relay.before(endpoint);
  onTestFinished(() => relay.stop());
  return relay;
}

async function write({ rpc }: ClusterMember, ...values: string[]): Promise<void> {
  for (const value of values) {
    await rpc.call(kv.put, put({ key: Buffer.from("k"), value: Buffer.from(value) }));
  }
}

/** Watches the key from its first revision. @returns a function that reads the next values */
function follow(client: Client): (count: number) => Promise<string[]> {
  const changes = client.watch("k", { startRevision: 1 }).changes();
  return async (count) => {
    const values: string[] = [];
    while (values.length < count) {
      const { value: change } = await changes.next();
      values.push(change?.kind === "put" ? change.value.toString() : "");
    }
    return values;
  };
}

async function untilWatchers({ clientUrl }: ClusterMember, count: number): Promise<void> {
  const metrics = async () => (await fetch(`${clientUrl}/metrics`)).text();
  await expect.poll(metrics).toContain(`etcd_debugging_mvcc_watcher_total ${count}\n`);
}

async function save({ endpoint }: ClusterMember): Promise<string> {
  const file = join(scratchDirectory("snapshot"), "saved.db");
  expect(await ctlAt(endpoint).text(["snapshot", "save", file])).toMatchObject({ code: 0 });
  return file;
}

/** Stops a member, lets `change` work on its directory, and starts it again. */
async function restart(member: ClusterMember, change = (): unknown => undefined): Promise<void> {
  await member.stop();
  await change();
  member.launch();
  await member.serving();
}

function restore(member: ClusterMember, file: string): Promise<void> {
  const { name, peerUrl, spec } = member;
  return restart(member, async () => {
    member.wipe();
    const peers = [
      `--initial-cluster=${name}=${peerUrl}`,
      `--initial-advertise-peer-urls=${peerUrl}`,
    ];
    const place = [`--name=${name}`, `--data-dir=${spec.dataDir}`, "--bump-revision=0"];
    const restored = await run(kvorumutl, ["snapshot", "restore", file, ...place, ...peers]);
    expect(restored).toMatchObject({ code: 0 });
  });
}

/** Each prepares a member, and returns what gives it another history later. */
const REPLACEMENTS: Record<string, (member: ClusterMember) => Promise<() => Promise<void>>> = {
  async "an older snapshot"(member) {
    const file = await save(member);
    return () => restore(member, file);
  },
  async "the same snapshot for the second time"(member) {
    const file = await save(member);
    await restore(member, file);
    return () => restore(member, file);
  },
  async "an empty cluster"(member) {
    return () => restart(member, () => member.wipe());
  },
  async "a copy of the data directory"(member) {
    const copy = join(scratchDirectory("copy"), "data");
    await restart(member, () => cpSync(member.spec.dataDir, copy, { recursive: true }));
    return () =>
      restart(member, () => {
        member.wipe();
        cpSync(copy, member.spec.dataDir, { recursive: true });
      });
  },
};

/** Two clients, which find the other history before and after it has passed their revision. */
async function twoWatches(member: ClusterMember, ...preferred: string[]) {
  const watch = async () => {
    const relay = await relayTo(member);
    if (preferred.length > 0) relay.cut();
    const client = clientOf(...preferred, relay.endpoint);
    return { relay, client, next: follow(client) };
  };
  const watches = [await watch(), await watch()] as const;
  const expectFailures = async () => {
    const [lower, higher] = watches;
    lower.relay.mend();
    await expect(lower.next(1), "at a lower revision").rejects.toMatchObject(CHANGED);
    await write(member, "v", "w", "x", "y", "z");
    higher.relay.mend();
    await expect(higher.next(1), "at a higher revision").rejects.toMatchObject(CHANGED);
  };
  return { watches, expectFailures };
}

describe("a watch fails in another history, with a lower and with a higher revision", () => {
  test.each(Object.keys(REPLACEMENTS))("%s", async (name) => {
    const member = (await start([KVORUM])).at(0);
    await write(member, "a");
    const replace = await REPLACEMENTS[name]!(member);
    const { watches, expectFailures } = await twoWatches(member);
    await write(member, "b", "c");
    for (const { next, relay } of watches) {
      expect(await next(3)).toEqual(["a", "b", "c"]);
      relay.cut();
    }
    await replace();
    await expectFailures();

    for (const { client } of watches) {
      const { header } = await client.kv.put("k", "new");
      const anew = client.watch("k", { startRevision: header.revision }).changes();
      expect((await anew.next()).value).toMatchObject({ value: Buffer.from("new") });
    }
  });

  test("--force-new-cluster on a member that lagged", async () => {
    const args: string[] = [];
    const cluster = await start([KVORUM, KVORUM, KVORUM], args);
    const [leader, lagging] = [await cluster.leader(), await cluster.follower()];
    await lagging.stop();
    const { watches, expectFailures } = await twoWatches(lagging, leader.endpoint);
    await write(leader, "a", "b");
    for (const { next } of watches) expect(await next(2)).toEqual(["a", "b"]);
    await cluster.stopProcesses("SIGKILL");
    args.push("--force-new-cluster");
    await restart(lagging);
    await expectFailures();
  });
});

test("what waits for a lock or an election fails, in the client and in kvorumctl", async () => {
  const [member, mirror] = [(await start([KVORUM])).at(0), (await start([KVORUM])).at(0)];
  const client = clientOf(member.endpoint);
  const lasting = { ttlSeconds: 600 };
  await client.lock("l", lasting);
  const election = client.election("e");
  await election.campaign("leader", lasting);
  const observer = election.observe();
  await observer.next();
  const waits = [client.lock("l", lasting), election.campaign("next", lasting), observer.next()];
  const failures = Promise.allSettled(waits);
  const commands = [
    ["watch", "k"],
    ["watch", "--interactive"],
    ["lock", "--ttl=600", "l"],
    ["elect", "e", "other"],
    ["elect", "--listen", "e"],
    ["make-mirror", "--prefix=k", mirror.endpoint],
  ].map(async (args) => {
    const flags = [`--endpoints=${member.endpoint}`, "--dial-timeout=60s", "--command-timeout=60s"];
    const child = spawnProgram(process.execPath, [KVORUMCTL, ...flags, ...args]);
    if (args.includes("--interactive")) child.stdin.write("watch k\n");
    const [error, [code]] = await Promise.all([text(child.stderr), once(child, "close")]);
    return { args, code, error };
  });
  // The holder and the leader watch their own keys.
  await untilWatchers(member, 2 + waits.length + commands.length);
  // The snapshot has all leases, so nothing fails for the loss of one.
  await restore(member, await save(member));
  expect(await failures).toMatchObject(waits.map(() => ({ reason: CHANGED })));
  for (const { args, code, error } of await Promise.all(commands)) {
    expect(error, args.join(" ")).toContain(
      "Error: etcdserver: the cluster's history has changed: ",
    );
    expect(code).toBe(args[0] === "watch" ? 5 : 1);
  }
});

test("a waiting lock fails as well if the snapshot lacks its lease", async () => {
  const member = (await start([KVORUM])).at(0);
  const client = clientOf(member.endpoint);
  await client.lock("l", { ttlSeconds: 600 });
  const file = await save(member);
  const failure = Promise.allSettled([client.lock("l", { ttlSeconds: 600 })]);
  await untilWatchers(member, 2);
  await restore(member, file);
  // The stream of renewals and that of watches reconnect independently.
  const refusal = expect.stringMatching(/^(historyChanged|leaseNotFound)$/);
  expect(await failure).toMatchObject([{ reason: { refusal } }]);
});

describe("a watch raises no alarm", () => {
  test("after restarts, even with thousands of watchers", async () => {
    const member = (await start([KVORUM])).at(0);
    const client = clientOf(member.endpoint);
    const readers = Array.from({ length: 3_000 }, () => follow(client));
    for (const value of ["a", "b", "c"]) {
      await write(member, value);
      const values = await Promise.all(readers.map((next) => next(1)));
      expect(new Set(values.flat())).toEqual(new Set([value]));
      if (value !== "c") await restart(member);
    }
  });

  /** The watch is made to visit the members in turn and again, each time just after that member's start. */
  async function visitAll(programs: readonly Program[]): Promise<void> {
    const cluster = await start(programs);
    const relays = await Promise.all(cluster.members.map(relayTo));
    const next = follow(clientOf(...relays.map(({ endpoint }) => endpoint)));
    for (let round = 0; round < 3 + scaled(1); round++) {
      const [from, to] = [round % 3, (round + 1) % 3];
      await cluster.at(to).stop();
      await cluster.leader();
      await cluster.at(from).serving();
      await write(cluster.at(from), `missed ${round}`);
      expect(await next(1)).toEqual([`missed ${round}`]);
      for (const relay of relays) relay.cut();
      relays[to]!.mend();
      cluster.at(to).launch();
      await cluster.at(to).serving();
      await write(cluster.at(to), `later ${round}`);
      expect(await next(1)).toEqual([`later ${round}`]);
    }
  }

  test("at members that lag, and over elections", () => visitAll([KVORUM, KVORUM, KVORUM]));

  testUnless(etcd === undefined ? "no etcd" : undefined)("between Kvorum and etcd", () =>
    visitAll([KVORUM, { kind: "etcd", path: etcd! }, { kind: "etcd", path: etcd! }]),
  );
});
