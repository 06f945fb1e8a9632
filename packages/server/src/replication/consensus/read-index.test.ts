import { SimulatedClock } from "@kvorum/base";
import { beforeEach, describe, expect, test } from "vitest";
import { ProposalIds } from "./proposals/proposal-ids.ts";
import { ReadIndexQueue } from "./read-index.ts";
import { FakeNode } from "./testing/fake-node.ts";

const TIMEOUT_MS = 7_000;
const RETRY_MS = 500;

let node: FakeNode;
let clock: SimulatedClock;
let reads: ReadIndexQueue;
let outcomes: string[];
let wakes: number;

beforeEach(() => {
  node = new FakeNode();
  clock = new SimulatedClock();
  outcomes = [];
  wakes = 0;
  const ids = new ProposalIds({ memberId: 1n, wallMs: 0 });
  const wake = () => void wakes++;
  reads = new ReadIndexQueue({ node, clock, ids, timeoutMs: TIMEOUT_MS, wake });
});

function read(name: string): void {
  reads.wait({
    ready: () => void outcomes.push(`${name} ready`),
    failed: (error) => void outcomes.push(`${name}: ${error.code} ${error.message}`),
  });
}

/** The core's response to the request with this number. */
function confirm(round: number, index: number): void {
  reads.confirm([{ context: node.reads[round]!, index }]);
}

test("one round serves all that wait, and those that come meanwhile wait for the next", () => {
  read("a");
  read("b");
  reads.flush();
  read("c");
  reads.flush();
  expect(node.reads.length).toBe(1);
  confirm(0, 5);
  reads.applied(5);
  expect(outcomes).toEqual(["a ready", "b ready"]);
  reads.flush();
  expect(node.reads.length).toBe(2);
  confirm(1, 5);
  reads.applied(5);
  expect(outcomes).toEqual(["a ready", "b ready", "c ready"]);
});

test("the only voter serves at once what it has applied, and needs a round before that", () => {
  node.confirmsReadsAlone = true;
  node.committedIndex = 5;
  node.appliedIndex = 4;
  read("a");
  expect(outcomes).toEqual([]);
  reads.flush();
  expect(node.reads.length).toBe(1);
  node.appliedIndex = 5;
  read("b");
  expect(outcomes).toEqual(["b ready"]);
  confirm(0, 5);
  reads.applied(5);
  node.confirmsReadsAlone = false;
  read("c");
  expect(outcomes).toEqual(["b ready", "a ready"]);
});

test("a confirmed round wakes the loop for those that wait for the next", () => {
  read("a");
  reads.flush();
  read("b");
  const before = wakes;
  confirm(0, 1);
  expect(wakes).toBe(before + 1);
});

test("a read is served only when what was committed is applied", () => {
  read("a");
  reads.flush();
  confirm(0, 5);
  reads.applied(4);
  expect(outcomes).toEqual([]);
  reads.applied(6);
  expect(outcomes).toEqual(["a ready"]);
  reads.applied(7);
  expect(outcomes.length).toBe(1);
});

test.each([0, 1])("a round is asked again with a new context, and response %i serves it", (nth) => {
  read("a");
  reads.flush();
  clock.advance(RETRY_MS - 1);
  reads.expire();
  expect(node.reads.length).toBe(1);
  clock.advance(1);
  reads.expire();
  expect(node.reads.length).toBe(2);
  expect(node.reads[1]).not.toEqual(node.reads[0]);
  expect(reads.slowRounds).toBe(1);
  confirm(nth, 1);
  reads.applied(1);
  expect(outcomes).toEqual(["a ready"]);
  confirm(1 - nth, 1);
  reads.applied(1);
  expect(outcomes).toEqual(["a ready"]);
});

describe("between distant members", () => {
  /** Each in a round of its own. */
  function readApart(...names: string[]): void {
    for (const name of names) {
      read(name);
      reads.flush();
      clock.advance(1);
    }
  }

  test("a response serves its round and earlier ones at its index, but no later round", () => {
    readApart("a", "b", "c");
    confirm(1, 5);
    confirm(0, 4);
    reads.applied(4);
    expect(outcomes).toEqual([]);
    reads.applied(9);
    expect(outcomes).toEqual(["a ready", "b ready"]);
    confirm(2, 9);
    reads.applied(9);
    expect(outcomes).toEqual(["a ready", "b ready", "c ready"]);
  });

  test("a read that comes right behind a round is not left waiting for its response", () => {
    for (const name of ["a", "b"]) {
      read(name);
      reads.flush();
    }
    const before = wakes;
    clock.advance(1);
    expect(wakes).toBe(before + 1);
    reads.flush();
    expect(node.reads.length).toBe(2);
  });

  test("a read takes little more than a round trip, in which some eight rounds begin", () => {
    const [tripMs, trips] = [40, 100];
    const tookMs: number[] = [];
    for (let ms = 0; ms < trips * tripMs; ms++) {
      const [startMs, round] = [clock.nowMs(), node.reads.length];
      reads.wait({
        ready: () => tookMs.push(clock.nowMs() - startMs),
        failed: () => expect.unreachable(),
      });
      reads.flush();
      if (node.reads.length > round) clock.after(tripMs, () => confirm(round, 0));
      clock.advance(1);
      reads.applied(0);
    }
    expect(Math.max(...tookMs.slice(10 * tripMs))).toBe(44);
    expect(node.reads.length / trips).toBeCloseTo(8, 0);
  });

  test("without responses the rounds are bounded, and one retry serves them all", () => {
    readApart(...Array.from({ length: 100 }, (_, i) => String(i)));
    expect(node.reads.length).toBe(12);
    reads.leaderChanged();
    expect(node.reads.length).toBe(13);
    confirm(12, 1);
    reads.applied(1);
    expect(outcomes.length).toBe(12);
  });

  test("a slow round is counted and asked again, though newer ones have begun", () => {
    readApart("a");
    clock.advance(RETRY_MS);
    readApart("b");
    reads.expire();
    reads.expire();
    expect([reads.slowRounds, node.reads.length]).toEqual([1, 3]);
    confirm(2, 1);
    reads.applied(1);
    expect(outcomes).toEqual(["a ready", "b ready"]);
  });

  test("each round has its own time-out, and a stop fails the rest", () => {
    readApart("a", "b", "c", "d");
    clock.advance(TIMEOUT_MS - 3);
    reads.expire();
    expect(outcomes).toEqual(["a", "b"].map((name) => `${name}: 14 etcdserver: request timed out`));
    reads.stop();
    expect(outcomes.length).toBe(4);
  });
});

describe("time-outs", () => {
  test("a round that nobody responds to fails, and its late response serves nobody", () => {
    read("a");
    reads.flush();
    clock.advance(TIMEOUT_MS - 1);
    read("b");
    reads.expire();
    expect(outcomes).toEqual([]);
    clock.advance(1);
    reads.expire();
    expect(outcomes).toEqual(["a: 14 etcdserver: request timed out"]);
    expect(reads.failedRounds).toBe(1);
    reads.flush();
    confirm(0, 1);
    reads.applied(9);
    expect(outcomes.length).toBe(1);
    confirm(node.reads.length - 1, 1);
    reads.applied(9);
    expect(outcomes.at(-1)).toBe("b ready");
  });

  test("a confirmed round fails too when it is not applied in time", () => {
    read("a");
    reads.flush();
    confirm(0, 100);
    clock.advance(TIMEOUT_MS);
    reads.expire();
    expect(outcomes).toEqual(["a: 14 etcdserver: request timed out"]);
    reads.applied(100);
    expect(outcomes.length).toBe(1);
  });
});

test("a new leader is asked at once for the round under way", () => {
  read("confirmed");
  reads.flush();
  confirm(0, 5);
  read("under way");
  reads.flush();
  read("waits");
  reads.leaderChanged();
  expect(node.reads[2]).not.toEqual(node.reads[1]);
  confirm(2, 5);
  reads.flush();
  confirm(3, 5);
  reads.applied(5);
  expect(outcomes).toEqual(["confirmed ready", "under way ready", "waits ready"]);
});

test("a stop fails every read in any state, and each later one", () => {
  read("confirmed");
  reads.flush();
  confirm(0, 5);
  read("under way");
  reads.flush();
  read("waits");
  reads.stop();
  read("late");
  const stopped = "14 etcdserver: server stopped";
  expect(outcomes.sort()).toEqual(
    ["confirmed", "late", "under way", "waits"].map((name) => `${name}: ${stopped}`),
  );
});

test("a probe counts in no metric, and is not repeated without a leader", () => {
  reads.wait({ isProbe: true, ready: () => {}, failed: () => void outcomes.push("failed") });
  reads.flush();
  for (const leader of [1n, 0n]) {
    node.leader = leader;
    clock.advance(RETRY_MS);
    reads.expire();
  }
  expect(node.reads.length).toBe(2);
  clock.advance(TIMEOUT_MS - 2 * RETRY_MS - 1);
  read("a");
  reads.flush();
  clock.advance(1);
  reads.expire();
  expect([outcomes, reads.slowRounds, reads.failedRounds]).toEqual([["failed"], 0, 0]);
});

test("many slow reads are served over several turns, each once and in order", () => {
  const served: number[] = [];
  for (let i = 0; i < 2_000; i++) {
    const ready = () => {
      clock.stall(1);
      served.push(i);
    };
    reads.wait({ ready, failed: expect.fail as never });
  }
  reads.flush();
  confirm(0, 5);
  reads.applied(5);
  reads.applied(6);
  expect(served.length).toBeLessThan(50);
  clock.advance(0);
  expect(served).toEqual(Array.from({ length: 2_000 }, (_, i) => i));
});
