import { ProposalField } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import type { UnaryCall } from "@kvorum/grpc";
import { beforeEach, expect, test, vi } from "vitest";
import { ownerOfCall } from "../../../api/rpc/call/owner-of-call.ts";
import { CompactionOwner } from "../../../api/rpc/kv/compaction-owner.ts";
import { serverLimits } from "../../../shared/limits.ts";
import type { ProposalOwner } from "../../../state-machine/apply/pending-proposals.ts";
import { FakeNode } from "../testing/fake-node.ts";
import { ProposalIds } from "./proposal-ids.ts";
import { Proposer } from "./proposer.ts";

const TIMEOUT_MS = 7_000;
const REQUEST_BYTES = 100_000;
/** The requests that fit. */
const ROOM = 3;

let node: FakeNode;
let clock: SimulatedClock;
let ids: ProposalIds;
let proposer: Proposer;
let lows: () => number[];

beforeEach(() => {
  [node, clock] = [new FakeNode(), new SimulatedClock()];
  ids = new ProposalIds({ memberId: 1n, wallMs: 0 });
  const nextLow = vi.spyOn(ids, "nextLow");
  lows = () => nextLow.mock.results.map(({ value }) => value);
  proposer = new Proposer({
    node,
    ids,
    clock,
    wake() {},
    requestBytesMax: 2 * REQUEST_BYTES,
    requestTimeoutMs: TIMEOUT_MS,
    queuedBytesMax: (ROOM * REQUEST_BYTES) / serverLimits.proposalsInFlightFraction,
  });
});

const NOBODY: ProposalOwner = { applied() {}, failed() {} };

/** Asks in a turn each. @returns how many requests the core has got since the start */
function ask(count: number, owner = NOBODY, fill = "x", bytes = REQUEST_BYTES): number {
  for (let i = 0; i < count; i++) {
    proposer.propose(ProposalField.put, Buffer.alloc(bytes, fill), owner);
    proposer.flush();
  }
  proposer.flush();
  return node.proposed.flat().length;
}

function timeOut(): void {
  clock.advance(TIMEOUT_MS + 1);
  proposer.expire();
}

test("large requests wait until earlier ones are applied", () => {
  expect(ask(ROOM + 4)).toBe(ROOM);
  proposer.take(ids.high + 1, lows()[1]!);
  expect(ask(0), "another member's entry makes no room").toBe(ROOM);
  proposer.take(ids.high, lows()[1]!);
  expect(ask(0), "the first was lost").toBe(ROOM + 2);
});

test.each([
  ["large", ROOM, REQUEST_BYTES],
  ["many", serverLimits.proposalsInFlightMax, 1],
])("a follower finds out that %s requests were lost before they time out", (_, room, bytes) => {
  node.isLeader = false;
  expect(ask(room + ROOM + 1, NOBODY, "x", bytes)).toBe(room);
  clock.advance(serverLimits.proposalProbeMs);
  ask(0);
  expect(ask(0)).toBe(room + 1);
  proposer.take(ids.high, lows().at(-1)!);
  expect(ask(0)).toBe(room + 1 + ROOM);
});

test("requests that are repeated to a new leader keep their budget", () => {
  const room = serverLimits.proposalsInFlightMax;
  expect(ask(room + 1, NOBODY, "x", 1)).toBe(room);
  node.term++;
  expect(ask(0)).toBe(room);
  proposer.termBegan(node.term);
  expect(ask(0)).toBe(2 * room);
});

test("at a leader, requests that have timed out keep their budget", () => {
  ask(ROOM);
  timeOut();
  expect(ask(2)).toBe(ROOM);
  proposer.take(ids.high, lows()[0]!);
  expect(ask(0)).toBe(ROOM + 1);
});

test("at a follower, requests that have timed out free their budget, since they may be lost", () => {
  Object.assign(node, { isLeader: false, leader: 2n });
  ask(ROOM);
  proposer.expire();
  expect(ask(1)).toBe(ROOM);
  timeOut();
  expect(ask(ROOM + 1)).toBe(2 * ROOM);
});

test("requests of an earlier term free their budget", () => {
  expect(ask(ROOM + 1)).toBe(ROOM);
  node.term++;
  expect(ask(0)).toBe(ROOM + 1);
});

test("small requests pass the large ones that wait, up to a bound of their own", () => {
  expect(ask(ROOM + 4)).toBe(ROOM);
  const small = (count: number) => ask(count, NOBODY, "s", REQUEST_BYTES / 2) - ROOM;
  expect(small(1)).toBe(1);
  expect(small(20)).toBe(2 * (ROOM + 2));
  proposer.take(ids.high, lows()[ROOM - 1]!);
  ask(0);
  const large = node.proposed.flat().filter(({ length }) => length > REQUEST_BYTES);
  expect(large.length, "nor do they hold up the large ones").toBeGreaterThan(ROOM);
});

test("the longest small requests take no budget from the large ones", () => {
  const small = ask(2 * ROOM, NOBODY, "s", serverLimits.smallProposalBytesMax);
  expect([small, ask(1)]).toEqual([2 * ROOM, 2 * ROOM + 1]);
});

test("a request waits while its leader has too much that is uncommitted", () => {
  const failed = vi.fn();
  node.result = { ok: false, reason: "uncommitted-limit" };
  expect(ask(1, { ...NOBODY, failed })).toBe(0);
  node.result = { ok: true };
  expect([ask(0), failed.mock.calls]).toEqual([1, []]);
});

const callOf = (peer: object) => ({ peer, cancelled: false }) as UnaryCall;

test.each([
  ["a grant", (peer: object) => ownerOfCall(callOf(peer), NOBODY)],
  ["a compaction", (peer: object) => new CompactionOwner(callOf(peer), false, {} as never)],
])("%s waits in the queue of its client", (_, ownerOf) => {
  ask(ROOM + 5, ownerOf({}));
  ask(1, ownerOf({}), "quiet");
  proposer.take(ids.high, lows()[1]!);
  expect(ask(0)).toBe(ROOM + 2);
  expect(node.proposed.flat().at(-1)).toContain("quiet");
});
