import { type ApiError, ProposalField } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { beforeEach, describe, expect, test } from "vitest";
import { serverLimits } from "../../../shared/limits.ts";
import { FakeNode } from "../testing/fake-node.ts";
import { ProposalIds } from "./proposal-ids.ts";
import { Proposer } from "./proposer.ts";

const TIMEOUT_MS = 7_000;
const REQUEST_BYTES_MAX = 100;

let node: FakeNode;
let clock: SimulatedClock;
let ids: ProposalIds;
let proposer: Proposer;
let wakes: number;
let outcomes: string[];

beforeEach(() => {
  node = new FakeNode();
  clock = new SimulatedClock();
  ids = new ProposalIds({ memberId: 1n, wallMs: 0 });
  wakes = 0;
  outcomes = [];
  proposer = new Proposer({
    node,
    ids,
    clock,
    requestBytesMax: REQUEST_BYTES_MAX,
    requestTimeoutMs: TIMEOUT_MS,
    wake: () => void wakes++,
  });
});

/** Proposes `text` as it is; returns its id. */
function propose(text: string): number {
  const low = ids.nextLow();
  proposer.proposeEncoded(low, Buffer.from(text), {
    applied: () => void outcomes.push(`${text} applied`),
    failed: (error) => void outcomes.push(`${text}: ${error.code} ${error.message}`),
  });
  return low;
}

test("proposals of one turn go to the core together, in order, and wake the loop", () => {
  propose("a");
  propose("b");
  expect(node.proposed).toEqual([]);
  expect(wakes).toBe(2);
  expect(proposer.queuedBytes).toBe(2);
  proposer.flush();
  proposer.flush();
  propose("c");
  proposer.flush();
  expect(node.proposed).toEqual([["a", "b"], ["c"]]);
  expect(proposer.stat()).toEqual({ pending: 3, failed: 0 });
});

test("what was given up while there was no leader is not proposed when one comes", () => {
  node.leader = 0n;
  const owner = { isOver: false, applied: () => {}, failed: () => void outcomes.push("told") };
  propose("a");
  proposer.proposeEncoded(ids.nextLow(), Buffer.from("given up"), owner);
  propose("b");
  proposer.flush();
  owner.isOver = true;
  node.leader = 2n;
  proposer.flush();
  expect(node.proposed).toEqual([["a", "b"]]);
  expect([outcomes, proposer.queuedBytes, proposer.stat().pending]).toEqual([["told"], 0, 2]);
});

test("forwarded entries are awaited until they are applied or given up", () => {
  const owners = [0, 1, 2].map(() => ({ isOver: false, applied() {}, failed() {} }));
  const entries = owners.map(() => ({ type: 0, term: 0, index: 0, data: Buffer.of(1) }) as const);
  const lows = owners.map(() => ids.nextLow());
  for (const [i, low] of lows.entries()) proposer.proposeEncoded(low, entries[i]!.data, owners[i]!);
  proposer.flush();
  const awaited = () => proposer.awaitedOf(entries).map((entry) => entries.indexOf(entry as never));
  expect(awaited()).toEqual([0, 1, 2]);
  owners[0]!.isOver = true;
  proposer.take(ids.high, lows[2]!);
  expect([awaited(), proposer.keeps(entries)]).toEqual([[1], true]);
  proposer.snapshotCame();
  expect([awaited(), proposer.keeps(entries)]).toEqual([[], false]);
});

test("an applied proposal finds its owner by both halves of the id", () => {
  const low = propose("a");
  expect(proposer.take(ids.high + 1, low)).toBe(undefined);
  proposer.take(ids.high, low)?.applied({ kind: "none" });
  expect(outcomes).toEqual(["a applied"]);
  expect(proposer.take(ids.high, low)).toBe(undefined);
});

test("one that is applied after its client gave up counts as failed", () => {
  const low = ids.nextLow();
  const owner = { isOver: false, applied() {}, failed() {} };
  proposer.proposeEncoded(low, Buffer.from("late"), owner);
  proposer.flush();
  owner.isOver = true;
  proposer.take(ids.high, low);
  expect(proposer.stat()).toEqual({ pending: 0, failed: 1 });
});

describe("with many proposals under way", () => {
  const { proposalsInFlightMax } = serverLimits;

  /** A client's request whose key is `name`. */
  function ask(name: string, client: object = {}) {
    const owner = {
      client,
      isOver: false,
      startMs: clock.nowMs(),
      applied: () => void outcomes.push(`${name} applied`),
      failed: (error: ApiError) => void outcomes.push(`${name}: ${error.message}`),
    };
    proposer.propose(ProposalField.put, Buffer.from(name), owner);
    return owner;
  }

  /** Applies the first `count` of those under way; then the loop has its turn. */
  function applySome(count: number): void {
    for (let i = 0; i < count; i++) proposer.take(ids.high, firstLow + applied++);
    proposer.flush();
  }
  let firstLow: number;
  let applied: number;

  const proposedNames = () =>
    node.proposed.flat().map((entry) => /(busy|calm) ?\d*/.exec(entry)?.[0]);

  beforeEach(() => {
    applied = 0;
    firstLow = propose("first");
    for (let i = 1; i < proposalsInFlightMax; i++) propose("more");
    proposer.flush();
    node.proposed.length = 0;
  });

  test("the next ones wait, clients take turns, and who gave up is passed over", () => {
    const busy = {};
    const asked = Array.from({ length: 6 }, (_, i) => ask(`busy ${i}`, busy));
    ask("calm");
    proposer.flush();
    expect(node.proposed).toEqual([]);
    expect(proposer.stat().pending).toBe(proposalsInFlightMax + 7);
    for (const owner of asked.slice(0, 4)) owner.isOver = true;
    applySome(2);
    expect(proposedNames()).toEqual(["calm", "busy 4"]);
    applySome(2);
    expect(proposedNames().slice(2)).toEqual(["busy 5"]);
    expect(outcomes).toEqual([0, 1, 2, 3].map((i) => `busy ${i}: etcdserver: request canceled`));
  });

  test("they time out, and fail when the node stops", () => {
    ask("busy 0");
    clock.advance(TIMEOUT_MS + 1);
    ask("busy 1");
    proposer.expire();
    expect(outcomes.filter((text) => text.startsWith("busy"))).toEqual([
      "busy 0: context deadline exceeded",
    ]);
    node.leader = 0n;
    proposer.stop();
    expect(outcomes.at(-1)).toBe("busy 1: etcdserver: server stopped");
  });
});

describe("time-outs", () => {
  test("one that was accepted ends with 'request timed out'", () => {
    propose("a");
    proposer.flush();
    clock.advance(TIMEOUT_MS);
    proposer.expire();
    expect(outcomes).toEqual([]);
    clock.advance(1);
    proposer.expire();
    expect(outcomes).toEqual(["a: 14 etcdserver: request timed out"]);
    expect(proposer.stat()).toEqual({ pending: 0, failed: 1 });
  });

  test("one that was accepted tells the presumed cause, by when it was made", () => {
    const starts: number[] = [];
    proposer = new Proposer({
      node,
      ids,
      clock,
      wake: () => {},
      requestBytesMax: REQUEST_BYTES_MAX,
      requestTimeoutMs: TIMEOUT_MS,
      timeoutCause: (startMs) => {
        starts.push(startMs);
        return startMs < 50 ? "timeoutLeaderFailed" : "timeoutConnectionLost";
      },
    });
    propose("a");
    clock.advance(100);
    propose("b");
    proposer.flush();
    clock.advance(TIMEOUT_MS + 1);
    proposer.expire();
    expect(starts).toEqual([0, 100]);
    expect(outcomes).toEqual([
      "a: 14 etcdserver: request timed out, possibly due to previous leader failure",
      "b: 14 etcdserver: request timed out, possibly due to connection lost",
    ]);
  });

  test("one that waited for a leader in vain ends with 'context deadline exceeded'", () => {
    node.leader = 0n;
    propose("a");
    proposer.flush();
    clock.advance(TIMEOUT_MS + 1);
    proposer.expire();
    expect(outcomes).toEqual(["a: 4 context deadline exceeded"]);
    node.leader = 1n;
    proposer.flush();
    expect(node.proposed, "nobody waits for it any more").toEqual([]);
  });

  test("what timed out without a leader is not proposed later, what waits still is", () => {
    node.leader = 0n;
    propose("old");
    proposer.flush();
    clock.advance(TIMEOUT_MS);
    propose("new");
    clock.advance(1);
    proposer.expire();
    expect(outcomes).toEqual(["old: 4 context deadline exceeded"]);
    expect(proposer.queuedBytes).toBe("new".length);
    node.leader = 1n;
    proposer.flush();
    expect(node.proposed).toEqual([["new"]]);
  });

  test("one that waited for a leader goes on when there is one", () => {
    node.leader = 0n;
    propose("a");
    proposer.flush();
    node.leader = 2n;
    node.result = { ok: false, reason: "no-leader" };
    proposer.flush();
    expect(outcomes).toEqual([]);
    node.result = { ok: true };
    proposer.flush();
    expect(node.proposed).toEqual([["a"]]);
  });
});

describe("refusals", () => {
  test("more than 5,000 entries behind: too many requests", () => {
    node.appliedIndex = 10;
    node.committedIndex = 10 + serverLimits.applyGapEntriesMax;
    propose("a");
    node.committedIndex++;
    expect(() => propose("b")).toThrow("etcdserver: too many requests");
    expect(proposer.stat().pending).toBe(1);
  });

  test("an entry above --max-request-bytes is too large; at the bound it is not", () => {
    propose("x".repeat(REQUEST_BYTES_MAX));
    expect(() => propose("x".repeat(REQUEST_BYTES_MAX + 1))).toThrow(
      "etcdserver: request is too large",
    );
    const owner = { applied: () => {}, failed: () => {} };
    const request = Buffer.alloc(REQUEST_BYTES_MAX);
    expect(() => proposer.propose(ProposalField.put, request, owner)).toThrow("too large");
  });

  test("what a removed leader is asked fails with its stop, so that clients go elsewhere", () => {
    propose("a");
    propose("b");
    node.result = { ok: false, reason: "removed" };
    proposer.flush();
    proposer.stop();
    expect(outcomes).toEqual(["a", "b"].map((name) => `${name}: 14 etcdserver: server stopped`));
  });

  test("a stopped proposer fails what waits and refuses the rest", () => {
    propose("a");
    proposer.stop();
    expect(outcomes).toEqual(["a: 14 etcdserver: server stopped"]);
    expect(() => propose("b")).toThrow("etcdserver: server stopped");
  });
});

describe("a leader that is gone", () => {
  const proposeOwn = (text: string) => {
    const low = ids.nextLow();
    proposer.proposeEncoded(low, Buffer.from(text), {
      applied: () => void outcomes.push(`${text} applied`),
      failed: (error) => void outcomes.push(`${text}: ${error.message}`),
      endsWithTerm: true,
    });
    return low;
  };

  test("ends the member's own proposals when there is another, and no client's", () => {
    const applied = proposeOwn("applied");
    propose("a client's");
    proposeOwn("lost");
    proposer.flush();
    proposer.take(ids.high, applied)?.applied({ kind: "none" });
    node.term = 2;
    node.leader = 0n;
    proposeOwn("waits for a leader");
    proposer.flush();
    expect(outcomes).toEqual(["applied applied"]);
    node.leader = 2n;
    proposer.flush();
    proposer.flush();
    expect(outcomes.slice(1)).toEqual(["lost: etcdserver: leader changed"]);
    expect(node.proposed.at(-1)).toEqual(["waits for a leader"]);
    expect(proposer.stat().pending).toBe(2);
  });
});

describe("what a leader took with it", () => {
  const elect = (term: number) => {
    Object.assign(node, { term, leader: 2n });
    proposer.flush();
  };
  const begin = (term: number) => {
    proposer.termBegan(term);
    proposer.flush();
  };

  test("goes to the next, once that one's first entry is applied, and only once", () => {
    const applied = propose("applied late");
    const lost = propose("lost");
    proposer.flush();
    begin(1);
    elect(2);
    propose("new");
    proposer.flush();
    proposer.take(ids.high, applied);
    expect(node.proposed).toEqual([["applied late", "lost"], ["new"]]);
    begin(2);
    begin(2);
    expect(node.proposed.slice(2)).toEqual([["lost"]]);
    elect(3);
    begin(3);
    expect(node.proposed.slice(3)).toEqual([["new", "lost"]]);
    proposer.take(ids.high, lost)?.applied({ kind: "none" });
    expect(outcomes).toEqual(["lost applied"]);
  });

  test("waits, as new proposals do, while the next hands over, too", () => {
    propose("lost");
    proposer.flush();
    elect(2);
    node.result = { ok: false, reason: "transferring" };
    propose("new");
    begin(2);
    node.result = { ok: true };
    elect(3);
    begin(3);
    expect(node.proposed.slice(1)).toEqual([["lost"], ["new"]]);
    expect(outcomes).toEqual([]);
  });

  test("is not repeated for a client that has gone or was told of a time-out", () => {
    propose("timed out");
    clock.advance(TIMEOUT_MS);
    const owner = { isOver: false, applied() {}, failed() {} };
    proposer.proposeEncoded(ids.nextLow(), Buffer.from("given up"), owner);
    proposer.flush();
    clock.advance(1);
    proposer.expire();
    owner.isOver = true;
    elect(2);
    begin(2);
    expect(node.proposed).toHaveLength(1);
    expect(proposer.stat().pending).toBe(0);
  });

  test("is not repeated after a snapshot, which may hold it", () => {
    propose("perhaps applied");
    proposer.flush();
    proposer.snapshotCame();
    elect(2);
    begin(2);
    expect(node.proposed).toHaveLength(1);
  });

  test("is kept up to a bound", () => {
    proposer = new Proposer({
      node,
      ids,
      clock,
      wake() {},
      queuedBytesMax: 7 / serverLimits.proposalsKeptShare,
      requestBytesMax: REQUEST_BYTES_MAX,
      requestTimeoutMs: TIMEOUT_MS,
    });
    for (const text of ["one", "two", "six"]) {
      propose(text);
      proposer.flush();
    }
    elect(2);
    begin(2);
    expect(node.proposed.slice(3)).toEqual([["two", "six"]]);
  });
});
