import { SimulatedClock } from "@kvorum/base";
import type { RaftStatus } from "@kvorum/raft";
import { describe, expect, test } from "vitest";
import { Succession } from "./succession.ts";

const VOTERS = [5n, 2n, 3n];

/** A member that follows member 1, and the times at which it canvasses. */
function follower(id: bigint) {
  const clock = new SimulatedClock();
  const canvassedMs: number[] = [];
  const connections = { sinceMs: Number.NEGATIVE_INFINITY };
  const node = {
    id,
    leader: 1n,
    leaseTicks: 10,
    status: () => ({ confState: { voters: [1n, ...VOTERS] } }) as unknown as RaftStatus,
    takeOver() {},
    suspectLeader() {},
    canvass: () => void canvassedMs.push(clock.nowMs()),
  };
  const succession = new Succession({
    node,
    clock,
    heartbeatIntervalMs: 100,
    electionTimeoutMs: 1_000,
    connectedSinceMs: () => connections.sinceMs,
    wake() {},
  });
  return { clock, node, succession, canvassedMs, connections };
}

describe("a removed leader", () => {
  /** The ticks in which a member takes over after `removed` has gone; `leader` leads by then. */
  function triesOf(id: bigint, { removed = 1n, leader = 1n, voters = VOTERS } = {}): number[] {
    const tries: number[] = [];
    let tick = 0;
    const { node, succession } = follower(id);
    node.takeOver = () => void tries.push(tick);
    succession.memberRemoved(removed, voters);
    node.leader = leader;
    while (++tick < 30) succession.tick();
    return tries;
  }

  test("the voters campaign one after the other, each once", () => {
    expect(VOTERS.map((id) => triesOf(id))).toEqual([[7], [1], [4]]);
  });

  test("the next voter campaigns after a failed election, and not after one with a winner", () => {
    expect(triesOf(3n, { leader: 0n })).toEqual([4]);
    expect(triesOf(3n, { leader: 2n })).toEqual([]);
  });

  test("the last voter waits for its time-out, since a leader of etcd may still serve reads", () => {
    expect(triesOf(2n, { voters: [2n] })).toEqual([]);
  });

  test("a learner does not campaign, and nobody does when a follower is removed", () => {
    expect(triesOf(4n)).toEqual([]);
    expect(triesOf(2n, { removed: 4n, leader: 0n })).toEqual([]);
  });
});

test.each(["lost", "silent"])(
  "the voters canvass in turn for a tick if the leader is %s",
  async (how) => {
    const spans = [];
    for (const id of VOTERS) {
      const { clock, node, succession, canvassedMs } = follower(id);
      const startMs = clock.nowMs();
      if (how === "lost") succession.peerLost(1n);
      else node.leaseTicks = 1;
      succession.tick();
      await clock.run(1_000);
      spans.push([canvassedMs[0]! - startMs, canvassedMs.at(-1)! - startMs]);
    }
    expect(spans).toEqual([
      [40, 140],
      [0, 100],
      [20, 120],
    ]);
  },
);

test("the loss of a follower is no reason to canvass", async () => {
  const { clock, succession, canvassedMs } = follower(2n);
  succession.peerLost(3n);
  await clock.run(1_000);
  expect(canvassedMs).toEqual([]);
});

test("a leader that was cut off ignores lost connections, for longer each time", async () => {
  const { clock, succession, canvassedMs, connections } = follower(2n);
  const secondsIgnored = async ({ isCutOff }: { isCutOff: boolean }) => {
    succession.leaderIs(2n);
    await clock.run(100);
    if (isCutOff) connections.sinceMs = clock.nowMs();
    succession.leaderIs(1n);
    canvassedMs.length = 0;
    for (let seconds = 0; ; seconds++) {
      succession.peerLost(1n);
      await clock.run(1_000);
      if (canvassedMs.length > 0) return seconds;
    }
  };
  expect(await secondsIgnored({ isCutOff: false })).toBe(0);
  for (const seconds of [5, 20, 80, 320, 600, 600]) {
    expect(await secondsIgnored({ isCutOff: true })).toBe(seconds);
  }
  await clock.run(600_000);
  expect(await secondsIgnored({ isCutOff: true })).toBe(5);
});
