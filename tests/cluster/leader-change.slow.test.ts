import { once } from "node:events";
import { connect } from "node:http2";
import { afterAll, describe, expect, test } from "vitest";
import { idOf, kvorumOn, TestCluster } from "../support/cluster.ts";
import { makeLeader, STEADY_LEADER } from "../support/cluster-leader.ts";
import type { Program } from "../support/cluster-member.ts";
import { whyNotMixed } from "../support/etcd-release.ts";
import { findEtcd } from "../support/processes.ts";
import { maintenance } from "../support/rpc.ts";
import { testUnless } from "../support/skip.ts";
import { writeThrough } from "../support/write-through.ts";

/**
 * Calls that are under way while the leader changes: each gets a response, and a write happens
 * once.
 */

const lmdb = kvorumOn("lmdb");
const etcd: Program = { kind: "etcd", path: findEtcd() ?? "" };

const SIGNALS = ["SIGTERM", "SIGKILL", "SIGSTOP"] as const;

/** One cluster for the tests of a suite. Each finds all members serving. */
function sharedCluster(first: Program, ...args: string[]): () => Promise<TestCluster> {
  let started: Promise<TestCluster> | undefined;
  afterAll(async () => (await started)?.stop("SIGKILL"));
  return async () => {
    started ??= TestCluster.start({ programs: [first, lmdb, lmdb], args });
    const cluster = await started;
    for (const member of cluster.members) if (!member.isRunning) member.launch();
    await Promise.all(cluster.members.map((member) => member.serving()));
    return cluster;
  };
}

async function signalLeader(cluster: TestCluster, signal: NodeJS.Signals): Promise<void> {
  const [first, ...others] = cluster.members;
  await makeLeader(cluster, first!);
  try {
    await writeThrough(others, async () => first!.signal(signal));
  } finally {
    await first!.stop("SIGKILL");
  }
}

describe("with a leader of etcd", { timeout: 180_000 }, () => {
  const whole = sharedCluster(etcd);

  testUnless(whyNotMixed()).each(SIGNALS)(
    "no write at a follower fails or doubles at its %s",
    async (signal) => signalLeader(await whole(), signal),
  );
});

describe("with a leader of Kvorum", { timeout: 180_000 }, () => {
  const whole = sharedCluster(lmdb);

  test.each(SIGNALS)("no write at a follower fails or doubles at its %s", async (signal) =>
    signalLeader(await whole(), signal),
  );

  test("no write fails or doubles while the leadership is moved to a member that does not take it", async () => {
    const cluster = await whole();
    const gone = await cluster.follower();
    const targetID = await idOf(gone);
    await gone.stop("SIGKILL");
    const others = cluster.members.filter((member) => member !== gone);
    await writeThrough(others, async () => {
      const { rpc } = await cluster.leader();
      await expect(rpc.call(maintenance.moveLeader, { targetID })).rejects.toThrow("took too long");
    });
  });
});

describe("with a leader that only hands over", { timeout: 180_000 }, () => {
  const whole = sharedCluster(lmdb, STEADY_LEADER);

  test("no write at any member fails or doubles while the leadership is moved", async () => {
    const cluster = await whole();
    await writeThrough(cluster.members, async () => {
      for (let moves = 0; moves < 5; moves++) {
        const targetID = await idOf(await cluster.follower());
        await (await cluster.leader()).rpc.call(maintenance.moveLeader, { targetID });
      }
    });
  });

  test("a leader that stops hands over also behind a call that does not end", async () => {
    const leader = await (await whole()).leader();
    const session = connect(leader.clientUrl).on("error", () => {});
    const path = "/etcdserverpb.KV/Put";
    const head = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
    // Its message never comes.
    session.request(head).on("error", () => {});
    await once(session, "connect");
    await new Promise((resolve) => session.ping(resolve));
    const earlier = leader.log.length;
    await leader.stop();
    await expect.poll(() => leader.log.slice(earlier)).toContain("MsgTimeoutNow");
  });
});
