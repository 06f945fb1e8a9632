import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { recordingLogger } from "../../../shared/observe/testing/recording-logger.ts";
import { type Stall, StallWatch } from "./stall-watch.ts";

const SECOND_MS = 1_000;

type Node = { isLeader: boolean; appliedIndex: number; committedIndex: number; isBusy?: boolean };

/** The stall that is told first, and its second, of a node that `change` changes before each. */
function stallOf(change: (node: Node, second: number) => unknown) {
  const clock = new SimulatedClock();
  const node: Node = { isLeader: true, appliedIndex: 10, committedIndex: 10 };
  const stalls: Stall[] = [];
  const onStall = (stall: Stall) => stalls.push(stall);
  const isEntryUnfinished = () => node.isBusy === true;
  new StallWatch({
    node,
    clock,
    logger: recordingLogger(),
    stallMs: 7 * SECOND_MS,
    isEntryUnfinished,
    onStall,
  });
  for (let second = 1; second <= 70; second++) {
    change(node, second);
    clock.advance(SECOND_MS);
    if (stalls.length > 0) return { second, ...stalls[0] };
  }
  return undefined;
}

function applyHalf(node: Node): void {
  node.committedIndex += 100;
  node.appliedIndex += 50;
}

test("a leader is stalled when it has applied none of its waiting entries for the whole period", () => {
  const still = { standsStill: true, appliedMin: 11 };
  expect(stallOf((node) => node.committedIndex++)).toEqual({ second: 8, ...still });
  const later = stallOf((node, second) => second > 20 && node.committedIndex++);
  expect(later).toEqual({ second: 28, ...still });
});

test("a leader that falls far behind needs a successor that keeps pace", () => {
  expect(stallOf(applyHalf)).toEqual({ second: 15, standsStill: false, appliedMin: 1_310 });
});

test("a follower that is far behind is reported as soon as it leads", () => {
  const stall = stallOf((node, second) => {
    applyHalf(node);
    node.isLeader = second >= 30;
  });
  expect(stall?.second).toBe(30);
});

test("a leader that works on a long entry has a stall only after a minute", () => {
  const busyUntil = (end: number) => (node: Node, second: number) => {
    node.committedIndex = 11;
    node.isBusy = second < end;
    if (!node.isBusy) node.appliedIndex = 11;
  };
  expect(stallOf(busyUntil(50))).toBeUndefined();
  expect(stallOf(busyUntil(100))).toMatchObject({ second: 64, standsStill: true });
});

test("a leader that is idle, or busy and a little behind, has no stall", () => {
  expect(stallOf(() => {})).toBeUndefined();
  const busy = (node: Node) => {
    node.committedIndex += 100;
    node.appliedIndex = Math.max(10, node.committedIndex - 600);
  };
  expect(stallOf(busy)).toBeUndefined();
});

test("a follower that is behind warns once a minute, until it has caught up", () => {
  const clock = new SimulatedClock();
  const node = { isLeader: false, appliedIndex: 10, committedIndex: 20 };
  const warnedAt: number[] = [];
  const startMs = clock.nowMs();
  const logger = recordingLogger(() => warnedAt.push((clock.nowMs() - startMs) / SECOND_MS));
  const onStall = () => expect.unreachable();
  new StallWatch({
    node,
    clock,
    logger,
    stallMs: 7 * SECOND_MS,
    isEntryUnfinished: () => false,
    onStall,
  });
  clock.advance(100 * SECOND_MS);
  node.appliedIndex = 20;
  clock.advance(100 * SECOND_MS);
  expect(warnedAt).toEqual([8, 68]);
});
