import { etcdserverpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { mvccLimits } from "@kvorum/mvcc";
import { afterEach, beforeEach, expect, onTestFinished, test, vi } from "vitest";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import { openContent } from "../../testing/open-content.ts";
import { ProposalIds } from "../consensus/proposals/proposal-ids.ts";
import { Proposer } from "../consensus/proposals/proposer.ts";
import { ReadIndexQueue } from "../consensus/read-index.ts";
import { FakeNode } from "../consensus/testing/fake-node.ts";
import { LeaseExpirer } from "./lease-expirer.ts";
import { PrimaryLeases } from "./primary-leases.ts";

const PAUSE_MS = 35_000;

let clock: SimulatedClock;
let node: FakeNode;
let reads: ReadIndexQueue;
let opened: OpenedStore;
let leases: PrimaryLeases;
let expirer: LeaseExpirer;
let revocations: number;
let outcomes: unknown[];

beforeEach(async () => {
  clock = new SimulatedClock();
  node = new FakeNode();
  const ids = new ProposalIds({ memberId: 1n, wallMs: 0 });
  const wake = () => {};
  const proposer = new Proposer({
    node,
    clock,
    ids,
    wake,
    requestBytesMax: 1_000_000,
    requestTimeoutMs: 7_000,
  });
  revocations = 0;
  proposer.propose = () => void revocations++;
  reads = new ReadIndexQueue({ node, clock, ids, timeoutMs: 7_000, wake });
  opened = await openContent(clock);
  leases = new PrimaryLeases({ opened, clock, consensus: { node, proposer, reads } });
  expirer = new LeaseExpirer({ opened, proposer, clock, node });
  opened.lessor.promote(0);
  outcomes = [];
});
afterEach(() => expirer.stop());

async function renew(): Promise<void> {
  leases.renew(1n, (outcome) => outcomes.push(outcome));
  await new Promise(setImmediate);
}

/** A quorum has responded to what it was asked for reads. */
async function confirmReads(): Promise<void> {
  reads.flush();
  reads.confirm(node.reads.splice(0).map((context) => ({ context, index: 0 })));
  reads.applied(0);
  await new Promise(setImmediate);
}

test("a lease whose renewals waited in the socket during a pause lives on", async () => {
  node.confirmsReadsAlone = true;
  opened.lessor.grant(1n, 10);
  clock.advance(3_000);
  clock.stall(PAUSE_MS);
  // Timers come first.
  clock.advance(0);
  expect(revocations).toBe(0);
  await renew();
  expect(outcomes).toEqual([10]);
  clock.advance(10_500);
  expect(revocations).toBe(1);
});

test("renewals that are read before the timers run find their lease, too", async () => {
  node.confirmsReadsAlone = true;
  opened.lessor.grant(1n, 10);
  clock.stall(PAUSE_MS);
  await renew();
  expect(outcomes).toEqual([10]);
});

test("after a pause the member confirms its leadership with a quorum, once", async () => {
  opened.lessor.grant(1n, 10);
  clock.stall(PAUSE_MS);
  await renew();
  expect(outcomes).toEqual([]);
  await confirmReads();
  expect(outcomes).toEqual([10]);
  await renew();
  expect(outcomes).toEqual([10, 10]);
});

test("a leader that was deposed during a pause renews nothing", async () => {
  opened.lessor.grant(1n, 10);
  clock.stall(PAUSE_MS);
  await renew();
  node.isLeader = false;
  await confirmReads();
  expect(outcomes).toEqual(["notPrimaryLessor"]);
});

test("a lease whose grant is committed, and not applied here yet, is waited for", async () => {
  node.committedIndex = 1;
  await renew();
  const left = leases.timeToLive(1n, false);
  expect([leases.renewAtOnce(1n), outcomes]).toEqual([0, []]);
  opened.lessor.grant(1n, 10);
  await confirmReads();
  expect(outcomes).toEqual([10]);
  expect(await left).toMatchObject({ kind: "found", grantedTtlSeconds: 10 });
});

test("a leader that was deposed without knowing it reports no lease as unknown", async () => {
  await renew();
  const left = leases.timeToLive(1n, false);
  node.isLeader = false;
  await confirmReads();
  expect([outcomes, await left]).toEqual([["notPrimaryLessor"], { kind: "not-primary" }]);
});

test("an unknown lease is refused with a quorum, a known one renewed while entries wait", async () => {
  await renew();
  await confirmReads();
  opened.lessor.grant(1n, 10);
  node.committedIndex = 1;
  await renew();
  expect(outcomes).toEqual(["leaseNotFound", 10]);
});

test("nothing is renewed at once that has expired, has a checkpoint, or follows a pause", async () => {
  const { lessor } = opened;
  for (const id of [1n, 2n, 3n]) lessor.grant(id, id === 1n ? 2 : 100);
  lessor.checkpoint(2n, 50);
  clock.advance(3_000);
  expect([1n, 2n, 3n].map((id) => leases.renewAtOnce(id))).toEqual([0, 0, 100]);
  clock.stall(PAUSE_MS);
  expect(leases.renewAtOnce(3n)).toBe(0);
});

test.each(["has paused", "is new"])(
  "a leader that %s confirms a whole batch at once",
  async (why) => {
    for (const id of [1n, 2n]) opened.lessor.grant(id, 10);
    if (why === "is new") opened.lessor.demote();
    else clock.stall(PAUSE_MS);
    const ttls = leases.renewBatch([1n, 2n, 3n]);
    if (why === "is new") opened.lessor.promote(0);
    await confirmReads();
    expect(await ttls).toEqual([10, 10, 0]);
    expect(await leases.renewBatch([2n])).toEqual([10]);
  },
);

test("a batch is not renewed by a leader that was deposed during a pause", async () => {
  opened.lessor.grant(1n, 10);
  clock.stall(PAUSE_MS);
  const ttls = leases.renewBatch([1n]);
  node.isLeader = false;
  await confirmReads();
  expect(await ttls).toEqual([0]);
});

test("a leader that hears from no quorum after a pause renews nothing", async () => {
  opened.lessor.grant(1n, 10);
  clock.stall(PAUSE_MS);
  await renew();
  reads.flush();
  clock.advance(7_000);
  reads.expire();
  await new Promise(setImmediate);
  expect(outcomes).toEqual(["notPrimaryLessor"]);
});

const CHUNK = Buffer.from("\x2a\x01a");

test("a long list of keys is encoded over several turns", async () => {
  opened.lessor.grant(1n, 1_000);
  let encoded = 0;
  vi.spyOn(opened.lessor, "keyChunksOf").mockImplementation(function* () {
    for (; encoded < 100; encoded++) {
      clock.stall(1);
      yield CHUNK;
    }
  });
  const response = leases.timeToLive(1n, true);
  await new Promise(setImmediate);
  expect(encoded).toBeLessThan(10);
  await clock.run(0);
  expect(await response).toMatchObject({ keyChunks: Array(100).fill(CHUNK) });
});

test("long lists of keys take turns, and one that waited is not given by a deposed leader", async () => {
  opened.lessor.grant(1n, 1_000);
  const keysOf = vi.spyOn(opened.lessor, "keyChunksOf").mockImplementation(() => {
    clock.stall(20);
    return [CHUNK];
  });
  const responses = [true, true, false].map((withKeys) => leases.timeToLive(1n, withKeys));
  expect((await responses[2]!).kind).toBe("found");
  expect(keysOf).toHaveBeenCalledTimes(1);
  opened.lessor.demote();
  await clock.run(0);
  expect(await Promise.all(responses.slice(0, 2))).toMatchObject([
    { kind: "found" },
    { kind: "not-primary" },
  ]);
});

test("a caller that goes while it waits for its turn gets a response without a list", async () => {
  opened.lessor.grant(1n, 1_000);
  vi.spyOn(opened.lessor, "keyChunksOf").mockImplementation(() => {
    clock.stall(20);
    return [CHUNK];
  });
  const caller = { peer: {}, cancelled: false };
  const [first, second] = [1, 2].map(() => leases.timeToLive(1n, true, caller));
  await first;
  caller.cancelled = true;
  await clock.run(0);
  expect(await second).toMatchObject({ kind: "found", keyChunks: [] });
});

test("a lease's keys are not listed while a write has deleted some of them", async () => {
  vi.spyOn(mvccLimits, "writeStepUnits", "get").mockReturnValue(
    mvccLimits.rangeFetchUnits as never,
  );
  vi.spyOn(mvccLimits, "writeSliceSteps", "get").mockReturnValue(1 as never);
  onTestFinished(() => void vi.restoreAllMocks());
  const { store, lessor } = opened;
  const [a, b, c] = ["a", "b", "c"].map((key) => Buffer.from(key));
  lessor.grant(1n, 10);
  for (const key of [a, b, c]) store.put(etcdserverpb.PutRequest.fromPartial({ key, lease: 1n }));
  const write = store.beginDeleteRange({ key: a!, rangeEnd: c!, prevKv: false });
  expect(write.runSlice()).toBe(false);
  const response = leases.timeToLive(1n, true);
  await new Promise(setImmediate);
  write.end();
  expect(await response).toMatchObject({ keyChunks: [Buffer.from("\x2a\x01c")] });
});
