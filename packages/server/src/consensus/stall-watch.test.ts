import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { StallWatch } from "./stall-watch.js";

const SECOND_MS = 1_000;

type Node = { isLeader: boolean; appliedIndex: number; committedIndex: number };

/** The second in which a stall is told first, of a node that `change` changes before each. */
function stallOf(change: (node: Node, second: number) => unknown): number | undefined {
  const clock = new SimulatedClock();
  const node = { isLeader: true, appliedIndex: 10, committedIndex: 10 };
  let isStalled = false;
  new StallWatch({ node, clock, stallMs: 7 * SECOND_MS, onStall: () => (isStalled = true) });
  for (let second = 1; second <= 60; second++) {
    change(node, second);
    clock.advance(SECOND_MS);
    if (isStalled) return second;
  }
  return undefined;
}

test("a leader stalls when committed entries have waited for the whole time", () => {
  expect(stallOf((node) => node.committedIndex++)).toBe(8);
  expect(stallOf((node, second) => second > 20 && node.committedIndex++)).toBe(28);
});

test("one that is idle or only slow does not, nor does a follower", () => {
  expect(stallOf(() => {})).toBeUndefined();
  const slowly = (node: Node, second: number) => {
    node.committedIndex += 100;
    if (second % 7 === 0) node.appliedIndex++;
  };
  expect(stallOf(slowly)).toBeUndefined();
  expect(
    stallOf((node) => Object.assign(node, { isLeader: false, committedIndex: 20 })),
  ).toBeUndefined();
});
