import { SimulatedClock } from "@kvorum/base";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import type { Consensus } from "../consensus/consensus.ts";
import { LeaseAuthority, type LeaseAuthorityParts } from "./lease-authority.ts";
import { LeaseForwarder } from "./lease-forwarder.ts";

const TIMEOUT_MS = 7_000;

let clock: SimulatedClock;
let node: { leader: bigint; isLeader: boolean };
let leases: LeaseAuthority;
let questions: number;
let outcomes: unknown[];

/** A renewal and a question wait at a member that knows no leader. */
beforeEach(async () => {
  clock = new SimulatedClock();
  node = { leader: 0n, isLeader: false };
  questions = 0;
  outcomes = [];
  const ask = async <Result>(response: Result) => {
    questions++;
    return node.leader === 0n ? undefined : response;
  };
  const { prototype } = LeaseForwarder;
  vi.spyOn(prototype, "renew").mockImplementation(() => ask({ kind: "not-found" } as const));
  vi.spyOn(prototype, "timeToLive").mockImplementation(() => ask({ kind: "not-found" } as const));
  const opened = { lessor: { isPrimary: false, timeToLive: () => undefined } };
  leases = new LeaseAuthority(
    { options: { clock }, opened } as unknown as LeaseAuthorityParts,
    { node, requestTimeoutMs: TIMEOUT_MS } as Consensus,
  );
  const note = (outcome: unknown) =>
    outcomes.push(outcome instanceof Error ? outcome.message : "responded");
  leases.renew(1n, note);
  leases.timeToLive(1n, false).then(note, note);
  await pass(10);
});
afterEach(() => vi.restoreAllMocks());

async function pass(ms: number): Promise<void> {
  for (let passed = 0; passed < ms; passed += 10) {
    await new Promise(setImmediate);
    clock.advance(10);
  }
  await new Promise(setImmediate);
}

test("without a leader requests are seldom repeated, and fail at their deadline", async () => {
  await pass(TIMEOUT_MS - 100);
  expect(outcomes).toEqual([]);
  await pass(100);
  expect(outcomes).toEqual(["etcdserver: no leader", "etcdserver: no leader"]);
  expect(questions).toBeLessThan(20);
});

test("a new leader is asked at once", async () => {
  node.leader = 2n;
  leases.leaderChanged();
  await pass(10);
  expect(outcomes).toEqual(["responded", "responded"]);
});

test("a leader that came back unannounced is asked a little later", async () => {
  node.leader = 2n;
  await pass(1_100);
  expect(outcomes).toEqual(["responded", "responded"]);
});

test("a stop ends the wait", async () => {
  leases.stop();
  await pass(10);
  expect(outcomes).toEqual(["etcdserver: server stopped", "etcdserver: server stopped"]);
});
