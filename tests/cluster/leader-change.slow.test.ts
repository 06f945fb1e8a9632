import { once } from "node:events";
import { connect } from "node:http2";
import { describe, expect, test } from "vitest";
import { idOf, kvorumOn, TestCluster } from "../support/cluster.ts";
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

describe.each([
  { name: "Kvorum", program: lmdb, whyNot: undefined },
  { name: "etcd", program: etcd, whyNot: whyNotMixed() },
])("with a leader of $name", ({ program, whyNot }) => {
  testUnless(whyNot).each(["SIGTERM", "SIGKILL", "SIGSTOP"] as const)(
    "no write at a follower fails or doubles at its %s",
    async (signal) => {
      const cluster = await TestCluster.start({ programs: [program, lmdb, lmdb] });
      try {
        const [first, ...others] = cluster.members;
        const targetID = await idOf(first!);
        await (await cluster.leader()).rpc.call(maintenance.moveLeader, { targetID });
        expect(await cluster.leader()).toBe(first);
        await writeThrough(others, async () => first!.signal(signal));
      } finally {
        await cluster.stop("SIGKILL");
      }
    },
    180_000,
  );
});

test("a leader that stops hands over also behind a call that does not end", async () => {
  const cluster = await TestCluster.start({ programs: [lmdb, lmdb] });
  try {
    const leader = await cluster.leader();
    const session = connect(leader.clientUrl).on("error", () => {});
    const path = "/etcdserverpb.KV/Put";
    const head = { ":method": "POST", ":path": path, "content-type": "application/grpc" };
    // Its message never comes.
    session.request(head).on("error", () => {});
    await once(session, "connect");
    await new Promise((resolve) => session.ping(resolve));
    await leader.stop();
    expect(leader.log).toContain("MsgTimeoutNow");
  } finally {
    await cluster.stop("SIGKILL");
  }
}, 180_000);

test("no write at any member fails or doubles while the leadership is moved", async () => {
  const cluster = await TestCluster.start({ programs: [lmdb, lmdb, lmdb] });
  try {
    await writeThrough(cluster.members, async () => {
      for (let moves = 0; moves < 5; moves++) {
        const targetID = await idOf(await cluster.follower());
        await (await cluster.leader()).rpc.call(maintenance.moveLeader, { targetID });
      }
    });
  } finally {
    await cluster.stop("SIGKILL");
  }
}, 180_000);

test("no write fails or doubles while the leadership is moved to a member that does not take it", async () => {
  const cluster = await TestCluster.start({ programs: [lmdb, lmdb, lmdb] });
  try {
    const [leader, gone] = [await cluster.leader(), await cluster.follower()];
    const targetID = await idOf(gone);
    await gone.stop("SIGKILL");
    const others = cluster.members.filter((member) => member !== gone);
    await writeThrough(others, () =>
      expect(leader.rpc.call(maintenance.moveLeader, { targetID })).rejects.toThrow(
        "took too long",
      ),
    );
  } finally {
    await cluster.stop("SIGKILL");
  }
}, 180_000);
