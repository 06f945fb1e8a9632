import { ApiError, etcdserverpb } from "@kvorum/api";
import { testSeeds } from "@kvorum/base/testing";
import { MessageType } from "@kvorum/raft";
import { describe, expect, test } from "vitest";
import type { MemberOptions } from "../../packages/server/src/boot/member-options.ts";
import { putOf } from "./cluster/clients.ts";
import { LeaseHolders, renew } from "./cluster/lease-holders.ts";
import type { Machine } from "./cluster/machine.ts";
import { SimulatedCluster } from "./cluster/simulated-cluster.ts";
import { World } from "./cluster/world.ts";

/** How whole members replace a leader. All durations are simulated, so a run is exact. */

const kv = etcdserverpb.KVDefinition.methods;
const { leaseGrant } = etcdserverpb.LeaseDefinition.methods;

const SEEDS = testSeeds(2, { fixed: 1 });
/** KVORUM_FLAPPING_MINUTES=60 prints the elections of an hour. */
const FLAPPING_MINUTES = Number(process.env.KVORUM_FLAPPING_MINUTES ?? 1);

interface Shape {
  readonly seed?: number;
  readonly size?: number;
  readonly roundTripMs?: number;
  readonly flags?: Partial<MemberOptions>;
}

async function started({ seed = 1, size = 3, roundTripMs = 1, flags }: Shape = {}) {
  const world = new World(seed);
  const cluster = new SimulatedCluster(world, {
    size,
    hasDamage: false,
    latencyMs: roundTripMs / 2,
    machine: { diskLatencyMsMax: 2 },
  });
  const settings = { heartbeatIntervalMs: 100, preVote: true, scrubIntervalMs: 1e9, ...flags };
  for (const machine of cluster.machines) {
    machine.start(settings);
    // Real members don't tick at the same moments.
    await world.run(world.prng.float() * 100);
  }
  while (cluster.serving.length < size) await world.run(100);
  await world.run(2_000 + world.prng.float() * 1_000);
  const leader = cluster.leader!;
  const followers = cluster.machines
    .filter((machine) => machine !== leader)
    .sort((a, b) => (a.member!.id < b.member!.id ? -1 : 1));
  const { network } = cluster;
  const both = (harm: "cut" | "reject") => (one: Machine, others: readonly Machine[]) => {
    for (const { url } of others) {
      network[harm](one.url, url);
      network[harm](url, one.url);
    }
  };
  const put = (machine: Machine) => cluster.call(machine, "KV", kv.put, putOf("key", "value"));
  /** How long a call takes to succeed. */
  const msOf = async (call: Promise<unknown>) => {
    const startMs = world.clock.nowMs();
    const [outcome, endMs] = await world.finish(
      call.then((it) => [it, world.clock.nowMs()] as const),
    );
    expect(outcome).not.toBeInstanceOf(ApiError);
    return endMs - startMs;
  };
  const term = () => Math.max(...cluster.serving.map((m) => m.member!.consensus.node.term));
  const harms = { cut: both("cut"), reject: both("reject") };
  return { world, cluster, network, leader, followers, settings, put, msOf, term, ...harms };
}

const SHAPES = [
  { size: 3, roundTripMs: 1 },
  { size: 5, roundTripMs: 1 },
  { size: 3, roundTripMs: 50 },
  { size: 5, roundTripMs: 50 },
];

describe.each(SHAPES)("$size members, $roundTripMs ms apart", (shape) => {
  // The failed dial, the pre-vote, the vote, the first entry and the put take about eight round
  // trips, of which the simulated network stretches some.
  const electionMs = 50 + 10 * shape.roundTripMs;

  test.each(SEEDS)("replace a killed leader in one election (seed %i)", async (seed) => {
    const { leader, followers, put, msOf, term } = await started({ ...shape, seed });
    const before = term();
    leader.crash("drop");
    expect(await msOf(put(followers.at(-1)!))).toBeLessThan(electionMs);
    expect(term()).toBe(before + 1);
  });

  test.each(SEEDS)(
    "don't wait for the turns of those that lack entries (seed %i)",
    async (seed) => {
      const run = await started({ ...shape, seed });
      const { world, cluster, leader, followers, put, msOf, term } = run;
      const behind = followers.slice(0, -1);
      const before = term();
      run.cut(leader, behind);
      void put(leader);
      await world.run(10 + 2 * shape.roundTripMs);
      leader.crash("drop");
      run.reject(leader, followers);
      expect(await msOf(put(behind[0]!))).toBeLessThan(electionMs);
      expect(term()).toBe(before + 1);
      // Three of five are a quorum without the longest log.
      if (shape.size === 3) expect(cluster.leader).toBe(followers.at(-1));
    },
  );

  test.each(SEEDS)("replace a silent leader at the election time-out (seed %i)", async (seed) => {
    const { leader, followers, put, msOf, term, cut } = await started({ ...shape, seed });
    await msOf(put(leader));
    const before = term();
    cut(leader, followers);
    const pauseMs = await msOf(put(followers[0]!));
    expect(pauseMs).toBeGreaterThan(800);
    expect(pauseMs).toBeLessThan(1_000 + electionMs);
    expect(term()).toBe(before + 1);
  });
});

test.each(SEEDS)("reads and keep-alives go on with the election (seed %i)", async (seed) => {
  const { world, cluster, leader, followers, put } = await started({ seed });
  const granted = await world.finish(cluster.call(leader, "Lease", leaseGrant, { TTL: 60 }));
  const { ID } = granted as etcdserverpb.LeaseGrantResponse;
  leader.crash("drop");
  const endOf = (call: Promise<unknown>) =>
    call.then((outcome) => (outcome && !(outcome instanceof ApiError) ? world.clock.nowMs() : NaN));
  const ends = followers.flatMap((machine) => [
    endOf(put(machine)),
    endOf(cluster.call(machine, "KV", kv.range, { key: Buffer.from("key") })),
    endOf(renew(machine, ID)),
  ]);
  const endsMs = await world.finish(Promise.all(ends));
  expect(Math.max(...endsMs) - Math.min(...endsMs)).toBeLessThan(20);
});

test("a leader that restarts at once is replaced as quickly, again and again", async () => {
  const { world, cluster, settings, put, msOf } = await started();
  for (let round = 0; round < 4; round++) {
    const leader = cluster.leader!;
    leader.crash("keep");
    world.clock.after(5, () => leader.start(settings));
    expect(await msOf(put(cluster.serving[0]!))).toBeLessThan(100);
    await world.run(1_000);
  }
});

test("without pre-votes the time-out decides", async () => {
  const { leader, followers, put, msOf } = await started({ flags: { preVote: false } });
  leader.crash("drop");
  expect(await msOf(put(followers[0]!))).toBeGreaterThan(800);
});

test("a false alarm of one follower is invisible", async () => {
  const { world, cluster, network, leader, followers, put, msOf, reject } = await started();
  const changes = () => cluster.machines.map(({ member }) => member!.leadership.changes);
  const before = changes();
  let preVotes = 0;
  cluster.events.on("send", (_, { type }) => {
    if (type === MessageType.PreVote) preVotes++;
  });
  reject(leader, [followers[0]!]);
  const written = put(followers[0]!);
  for (let ms = 0; ms < 600; ms += 5) {
    await world.run(5);
    expect(followers[0]!.member!.consensus.node.leader).toBe(leader.member!.id);
  }
  network.heal();
  await msOf(written);
  await world.run(3_000);
  expect(preVotes).toBeGreaterThan(0);
  expect(changes()).toEqual(before);
});

test("a leader stays if a firewall rejects only the dials to it", async () => {
  const { world, network, leader, followers, term } = await started();
  const before = term();
  for (const { url } of followers) network.reject(url, leader.url);
  await world.run(5_000);
  expect(term()).toBe(before);
});

test.each(SEEDS)("a lease outlives the renewals of a rejected leader (seed %i)", async (seed) => {
  const { world, cluster, leader, followers, reject } = await started({ seed });
  await world.finish(new LeaseHolders(world, cluster).hold(leader));
  reject(leader, followers);
  await world.run(6_000);
  expect(world.reached.get("lease renewed by a deposed leader")).toBeGreaterThan(3);
  expect(world.reached.get("lease expired")).toBe(1);
});

describe.each([3, 5])("links of %i members that fail for 200 ms of each second", (size) => {
  /** @returns the number of elections */
  async function flap(harm: (run: Awaited<ReturnType<typeof started>>) => void): Promise<number> {
    const run = await started({ size });
    const before = run.term();
    for (let second = 0; second < 60 * FLAPPING_MINUTES; second++) {
      harm(run);
      await run.world.run(200);
      run.network.heal();
      await run.world.run(750 + run.world.prng.below(100));
    }
    const elections = run.term() - before;
    if (FLAPPING_MINUTES > 1) console.log(`${elections} elections in ${FLAPPING_MINUTES} minutes`);
    return elections;
  }
  const UNTIMED = { timeout: 0 };

  test("cause no election if it is one link", UNTIMED, async () => {
    expect(await flap(({ leader, followers, reject }) => reject(leader, [followers[0]!]))).toBe(0);
  });

  test("cause few elections if they are always the leader's", UNTIMED, async () => {
    const elections = await flap(({ cluster: { leader, machines }, reject }) => {
      if (leader !== undefined) reject(leader, machines);
    });
    expect(elections).toBeGreaterThan(0);
    expect(elections).toBeLessThan(3 * size + FLAPPING_MINUTES / 2);
  });
});
