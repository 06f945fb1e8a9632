import { etcdserverpb } from "@kvorum/api";
import { expect, test } from "vitest";
import { PATHS } from "../support/simulated-member.ts";
import type { Machine } from "./cluster/machine.ts";
import { SimulatedCluster } from "./cluster/simulated-cluster.ts";
import { World } from "./cluster/world.ts";

/** A member whose volume is mounted after it has replaced itself below the mount point. */

const { put } = etcdserverpb.KVDefinition.methods;
const { memberRemove } = etcdserverpb.ClusterDefinition.methods;

async function replacedMember() {
  const world = new World(1);
  const options = { size: 3, hasDamage: false, hasJoin: true, hasHosts: true };
  const cluster = new SimulatedCluster(world, options);
  const [first, second, late] = cluster.machines as [Machine, Machine, Machine];
  const reasons: unknown[] = [];
  cluster.events.on("log", (_, message, { reason }) => {
    if (message.includes("can't join by itself")) reasons.push(reason);
  });
  const until = async (isDone: () => unknown) => {
    for (let ms = 0; !isDone(); ms += 100) {
      expect(ms).toBeLessThan(120_000);
      await world.run(100);
    }
  };
  for (const machine of cluster.machines) machine.start();
  await until(() => cluster.serving.length === 3);
  await world.finish(cluster.call(first, "KV", put, { key: Buffer.from("key") }));
  const ids = [late.member!.id];
  late.crash("keep");
  await world.finish(late.unmount());
  late.start();
  await until(() => late.serving);
  ids.push(late.member!.id);
  late.crash("keep");
  late.mount();
  const asides = async () => {
    const names = await world.finish(late.node.fileSystem.list(PATHS.memberDirectory));
    return names.filter((name) => name.startsWith("replac"));
  };
  const expectExit = async (...expected: RegExp[]) => {
    await until(() => !late.isRunning);
    expect([late.isRemoved, await asides()]).toEqual([true, []]);
    expect(reasons).toEqual(expected.map((reason) => expect.stringMatching(reason)));
  };
  return { world, cluster, first, second, late, ids, until, asides, expectExit };
}

test("it moves its old data aside, and becomes the third voter again", async () => {
  const { first, late, ids, until, asides } = await replacedMember();
  late.start();
  await until(() => late.serving);
  expect(ids).not.toContain(late.member!.id);
  expect([first.member!.cluster.voters().length, late.member!.store.store.stat().keys]).toEqual([
    3, 1,
  ]);
  expect(await asides()).toEqual([expect.stringMatching(/^replaced-/)]);
});

test("it exits if the operator has removed its successor too", async () => {
  const { world, cluster, first, late, ids, until, expectExit } = await replacedMember();
  await world.run(10_000);
  await world.finish(cluster.call(first, "Cluster", memberRemove, { ID: ids[1]! }));
  await until(() => cluster.serving.every(({ member }) => member!.cluster.isRemoved(ids[1]!)));
  late.start();
  await expectExit();
});

test("it exits if there is no leader, for whom the hidden data may be needed", async () => {
  const { world, second, late, expectExit } = await replacedMember();
  second.crash("keep");
  await world.run(10_000);
  late.start();
  await expectExit(/no leader/);
});

test("it waits for an election to end", async () => {
  const { world, second, late, until } = await replacedMember();
  second.crash("keep");
  await world.run(10_000);
  late.start();
  await world.run(1_000);
  second.start();
  await until(() => late.serving);
});

test("it exits if its URL does not lead to it, as after a move to another host", async () => {
  const { cluster, late, expectExit } = await replacedMember();
  cluster.network.cut(late.url, late.url);
  late.start();
  await expectExit(/does not lead here/);
});

test("it exits if the leader is of another history", async () => {
  const { cluster, late, expectExit } = await replacedMember();
  for (const transport of cluster.network.listeners.values()) {
    const { donate } = transport.host;
    transport.host.donate = (...asked) => {
      const response = donate(...asked);
      return { ...response, applied: { ...response.applied, origin: { revision: 7, hash: 7n } } };
    };
  }
  late.start();
  await expectExit(/no leader of this member's history/);
});
