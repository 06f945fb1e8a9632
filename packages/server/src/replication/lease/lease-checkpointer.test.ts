import { raftinternalpb } from "@kvorum/api";
import { InvariantError, SimulatedClock } from "@kvorum/base";
import { type BufferedStore, LeaseTime, Lessor } from "@kvorum/mvcc";
import { beforeEach, expect, test } from "vitest";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import { ProposalIds } from "../consensus/proposals/proposal-ids.ts";
import { Proposer } from "../consensus/proposals/proposer.ts";
import { ReadIndexQueue } from "../consensus/read-index.ts";
import { FakeNode } from "../consensus/testing/fake-node.ts";
import { LeaseCheckpointer } from "./lease-checkpointer.ts";
import { LeaseExpirer } from "./lease-expirer.ts";
import { PrimaryLeases } from "./primary-leases.ts";

const records: Partial<BufferedStore> = { put() {}, delete() {} };
const store = records as BufferedStore;
const MINUTE_MS = 60_000;
const INTERVAL_MS = 5 * MINUTE_MS;

let clock: SimulatedClock;
let lessor: Lessor;
let proposer: Proposer;
let ids: ProposalIds;
let opened: OpenedStore;
let leases: PrimaryLeases;
let checkpointer: LeaseCheckpointer;
let proposed: raftinternalpb.InternalRaftRequest[];

/** The core takes what is proposed; `commit` applies it. */
class KeepingNode extends FakeNode {
  override propose(data: readonly Uint8Array[]) {
    if (this.result.ok) {
      proposed.push(...data.map((bytes) => raftinternalpb.InternalRaftRequest.decode(bytes)));
    }
    return this.result;
  }
}

let node: KeepingNode;

beforeEach(() => {
  clock = new SimulatedClock();
  proposed = [];
  node = new KeepingNode();
  lessor = new Lessor({
    clock,
    minTtlSeconds: 2,
    checkpointIntervalMs: INTERVAL_MS,
    store,
  });
  ids = new ProposalIds({ memberId: 1n, wallMs: 0 });
  proposer = new Proposer({
    node,
    clock,
    ids,
    wake: () => {},
    requestBytesMax: 1_000_000,
    requestTimeoutMs: 7_000,
  });
  opened = { lessor, leaseTime: new LeaseTime(new SimulatedClock()) } as OpenedStore;
  const reads = new ReadIndexQueue({ node, clock, ids, timeoutMs: 7_000, wake: () => {} });
  leases = new PrimaryLeases({ opened, clock, consensus: { node, proposer, reads } });
  checkpointer = new LeaseCheckpointer({ clock, proposer, opened });
  lessor.promote(0);
});

/** Applies what was proposed. */
function commit(): string[] {
  proposer.flush();
  return proposed.splice(0).flatMap((request) => {
    const checkpoints = request.leaseCheckpoint?.checkpoints ?? [];
    for (const { ID, remainingTTL } of checkpoints) lessor.checkpoint(ID, remainingTTL);
    const { ID = 0n } = request.header ?? {};
    const low = Number(BigInt.asUintN(48, ID));
    proposer.take(ids.high, low)?.applied({ kind: "leaseCheckpoint" });
    return checkpoints.map(({ ID: lease, remainingTTL }) => `${lease}: ${remainingTTL}`);
  });
}

test("the remaining TTL of long leases is checkpointed every five minutes, of short ones never", () => {
  lessor.grant(1n, 3_600);
  lessor.grant(2n, 200);
  clock.advance(INTERVAL_MS + 500);
  expect(commit()).toEqual(["1: 3300"]);
  clock.advance(INTERVAL_MS);
  expect(commit()).toEqual(["1: 3000"]);
  expect(lessor.hasCheckpoint(1n)).toBe(true);
});

test("one checkpoint is proposed at a time, and a failure does not stop later ones", () => {
  lessor.grant(1n, 3_600);
  clock.advance(INTERVAL_MS + 500);
  lessor.grant(2n, 3_600);
  clock.advance(INTERVAL_MS + 500);
  expect(commit()).toEqual(["1: 3300"]);
  // The first has waited for a whole interval, and is due again.
  expect(commit()).toEqual(["1: 2999", "2: 3300"]);
});

test("a stopped checkpointer, or a member that doesn't lead, proposes nothing", () => {
  lessor.grant(1n, 3_600);
  lessor.demote();
  clock.advance(2 * INTERVAL_MS);
  expect(commit()).toEqual([]);
  lessor.promote(0);
  checkpointer.stop();
  clock.advance(2 * INTERVAL_MS);
  expect(commit()).toEqual([]);
});

test("a renewal first clears the checkpoint through the log, and proposes nothing without one", () => {
  const outcomes: unknown[] = [];
  const renew = () => leases.renew(1n, (outcome) => outcomes.push(outcome));
  lessor.grant(1n, 3_600);
  renew();
  expect(outcomes).toEqual([3_600]);
  clock.advance(INTERVAL_MS + 500);
  commit();
  renew();
  expect(outcomes).toEqual([3_600]);
  expect(commit()).toEqual(["1: 0"]);
  expect(outcomes).toEqual([3_600, 3_600]);
  expect(lessor.timeToLive(1n)?.ttlSeconds).toBe(3_600);
});

test("a renewal whose checkpoint can't be cleared must be repeated", () => {
  const outcomes: unknown[] = [];
  lessor.grant(1n, 3_600);
  clock.advance(INTERVAL_MS + 500);
  commit();
  leases.renew(1n, (outcome) => outcomes.push(outcome));
  proposer.flush();
  proposer.stop();
  expect(outcomes).toEqual(["notPrimaryLessor"]);
});

test("no code that proposes for leases catches a broken invariant", () => {
  const broken = new InvariantError("a broken core");
  proposer.propose = () => {
    throw broken;
  };
  lessor.grant(1n, 3_600);
  expect(() => clock.advance(INTERVAL_MS)).toThrow(broken);
  lessor.checkpoint(1n, 600);
  expect(() => leases.renew(1n, () => {})).toThrow(broken);
  checkpointer.stop();
  const auth = { rootInfo: () => undefined };
  const store = { ...opened, auth } as unknown as OpenedStore;
  const expirer = new LeaseExpirer({ opened: store, proposer, clock, node });
  expect(() => clock.advance(2 * 3_600_000)).toThrow(broken);
  expirer.stop();
});
