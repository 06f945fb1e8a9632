import { expect, test } from "vitest";
import { Succession } from "./succession.ts";

const VOTERS = [5n, 2n, 3n];

/** The ticks in which a member takes over after `removed` has gone; 1 led, and `leader` does now. */
function triesOf(id: bigint, { removed = 1n, leader = 1n, voters = VOTERS } = {}): number[] {
  const tries: number[] = [];
  let tick = 0;
  const node = { id, leader: 1n, takeOver: () => tries.push(tick) };
  const succession = new Succession(node);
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
