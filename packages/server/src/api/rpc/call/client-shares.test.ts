import { apiError, etcdserverpb } from "@kvorum/api";
import { MemoryDisk } from "@kvorum/backends";
import { createPrng, SimulatedClock } from "@kvorum/base";
import type { StreamCall, UnaryCall } from "@kvorum/grpc";
import { watchLimits } from "@kvorum/mvcc";
import { expect, test } from "vitest";
import { ProposalIds } from "../../../replication/consensus/proposals/proposal-ids.ts";
import { Proposer } from "../../../replication/consensus/proposals/proposer.ts";
import { FakeNode } from "../../../replication/consensus/testing/fake-node.ts";
import { ClientMemory } from "../../../shared/admission/client-memory.ts";
import { serverLimits } from "../../../shared/limits.ts";
import { recordingLogger } from "../../../shared/observe/testing/recording-logger.ts";
import type { ProposalOwner } from "../../../state-machine/apply/pending-proposals.ts";
import { replaceContent } from "../../../state-machine/store/open-store.ts";
import { openContent, openingOf } from "../../../testing/open-content.ts";
import { LeaseService, type LeaseServiceOptions } from "../lease/lease.ts";
import { WatchService, type WatchServiceOptions } from "../watch/watch.ts";
import { CallLimits } from "./call-limits.ts";
import { ClientShares, type CountLimits } from "./client-shares.ts";

const { WatchRequest, WatchResponse } = etcdserverpb;

/** The services over a real store. A call's client is its peer's address. */
async function memberOf(bytesMax: number, limits?: CountLimits) {
  const clock = new SimulatedClock();
  const opened = await openContent(clock);
  const memory = new ClientMemory(bytesMax, { clock, logger: recordingLogger() });
  const hook = { clientOf: ({ peer }: Pick<UnaryCall, "peer">) => peer.address };
  const shares = new ClientShares({ clock, memory, opened, hook, limits });
  const peers = new Map<string, object>();
  const callOf = (address: string) =>
    ({ peer: peers.getOrInsert(address, { address }), metadata: new Map() }) as never;
  const proposed: ProposalOwner[] = [];
  const proposer = { propose: (_: unknown, __: unknown, one: ProposalOwner) => proposed.push(one) };
  let lastId = 0n;
  const identities = { follow() {} };
  const methods = new Map([
    ...new LeaseService({
      clock,
      opened,
      shares,
      proposer,
      identities,
      limits: { largeJobsMax: 1 },
      ids: { next: () => ++lastId },
      quota: { allows: () => true },
      responder: { withHeader() {} },
    } as unknown as LeaseServiceOptions).methods(),
    ...new WatchService({
      clock,
      shares,
      identities,
      hub: opened.watchHub,
      prng: createPrng(1),
    } as unknown as WatchServiceOptions).methods(),
  ]);
  const grant = (client: string) => {
    const method = methods.get("/etcdserverpb.Lease/LeaseGrant")!;
    const call = Object.assign(callOf(client) as UnaryCall, { respond() {}, fail() {} });
    if (method.kind === "unary") method.handle(call, Buffer.of());
    return call;
  };
  /** Applies the oldest grant. */
  const apply = (id: bigint) => {
    proposed.shift()!.applied({ kind: "leaseGrant", id, ttl: opened.lessor.grant(id, 60) });
  };
  const openWatch = (client: string) => {
    let reason = "";
    const writeParts = (parts: Uint8Array[]) => {
      reason = WatchResponse.decode(Buffer.concat(parts)).cancelReason;
      return true;
    };
    const call = Object.assign(callOf(client) as StreamCall, { writeParts });
    const method = methods.get("/etcdserverpb.Watch/Watch")!;
    if (method.kind === "stream") method.open(call);
    /** @returns the response's cancel reason */
    const send = ($case: "createRequest" | "cancelRequest") => {
      const request = WatchRequest.fromPartial({ requestUnion: { $case, value: {} } });
      call.onMessage!(Buffer.from(WatchRequest.encode(request).finish()));
      return reason;
    };
    return { send, close: () => call.onCancel!() };
  };
  const calls = new CallLimits(1, memory, hook);
  const charge = (client: string) => {
    const call = callOf(client);
    calls.charge(call, 2_000);
    return () => calls.release(call);
  };
  const services = { grant, apply, openWatch, charge };
  return { clock, opened, memory, shares, proposer, proposed, calls, ...services };
}

test("a client's leases are refused once they fill the budget, and another's are not", async () => {
  const { grant, apply } = await memberOf(100 * serverLimits.leaseBytes);
  for (let i = 0; i < 100; i++) grant("leaker");
  // Grants in flight count too.
  for (let id = 1n; id <= 50n; id++) apply(id);
  expect(() => grant("leaker")).toThrow("too many leases: the member's memory allows 100");
  expect(() => grant("ann")).not.toThrow();
});

test("a lease stops counting when it fails, is revoked, or is missing from a snapshot", async () => {
  const { clock, opened, shares, proposer, proposed, grant, apply } = await memberOf(1e6);
  const count = () => shares.holdersOf("leases").of("ann");
  for (let i = 0; i < 3; i++) grant("ann");
  apply(1n);
  apply(2n);
  expect(count()).toBe(3);
  proposed.shift()!.failed(apiError("canceled"));
  proposer.propose = () => {
    throw apiError("tooManyRequests");
  };
  expect(() => grant("ann")).toThrow("too many requests");
  expect(count()).toBe(2);
  opened.lessor.revoke(1n, () => {});
  expect(count()).toBe(1);
  const opening = await openingOf(clock, new MemoryDisk());
  await Promise.all([
    replaceContent(opened, opening, { backend: opening.backend, directory: "/test" }),
    clock.run(1_000),
  ]);
  expect(count()).toBe(0);
});

test("a grant that its client has given up counts if it is applied, however late", async () => {
  const { clock, opened, shares, proposer, grant } = await memberOf(1e6);
  const count = () => shares.holdersOf("leases").of("ann");
  const node = new FakeNode();
  const ids = new ProposalIds({ memberId: 1n, wallMs: 0 });
  const limits = { requestBytesMax: 100, requestTimeoutMs: 7_000 };
  const real = new Proposer({ node, ids, clock, ...limits, wake() {} });
  Object.assign(proposer, { propose: real.propose.bind(real) });
  const [unsent, cancelled] = [grant("ann"), grant("ann"), grant("ann")];
  Object.assign(unsent, { cancelled: true });
  real.flush();
  expect(count()).toBe(2);

  Object.assign(cancelled, { cancelled: true });
  const ttl = opened.lessor.grant(2n, 60);
  real.take(ids.high, ids.nextLow() - 2)!.applied({ kind: "leaseGrant", id: 2n, ttl });
  clock.advance(8_000);
  real.expire();
  expect(count()).toBe(1);
  opened.lessor.grant(3n, 60);
  expect(count()).toBe(2);
});

test("a client's watches and calls are refused at the budget, and another's are not", async () => {
  const { memory, openWatch, charge } = await memberOf(150_100);
  const leaker = openWatch("leaker");
  for (let i = 0; i < 100; i++) expect(leaker.send("createRequest")).toBe("");
  expect(openWatch("leaker").send("createRequest")).toMatch(/no memory for more watches/);
  const releases = [1, 2, 3, 4].map(() => charge("leaker"));
  expect(() => charge("leaker")).toThrow("no memory for more open calls");
  expect(openWatch("ann").send("createRequest")).toBe("");
  charge("ann");
  leaker.close();
  for (const release of releases) release();
  expect([memory.usedBytes("watchers"), memory.usedBytes("calls")]).toEqual([1_501, 2_000]);
});

test("no more watches wait for a client's connections than those could release", async () => {
  const { clock, shares } = await memberOf(1e6, { maxOf: () => 3, refused() {} });
  const streamOf = () =>
    shares.watchAccountOf({ peer: { address: "ann", probe: async () => {} } } as never);
  streamOf().add({ watches: 3, bytes: 3 * watchLimits.watcherBytes });
  const waits = (keyBytes: number) => streamOf().reclaim(keyBytes) !== undefined;
  expect([0, 0, 0, 0].map(waits)).toEqual([true, true, true, false]);
  await clock.run(1_000);
  expect([1e6, 0].map(waits)).toEqual([true, false]);
});

test("leaked keep-alive streams are refused, but not the first ones of a connection", async () => {
  const { calls, charge } = await memberOf(240_000);
  const keepAlive = calls.forMethod("/etcdserverpb.Lease/LeaseKeepAlive")!;
  const open = (socket: object) => {
    const call = { peer: { address: "leaker", socket } } as never;
    keepAlive.begin(call);
    return call;
  };
  const [leaking, next] = [{}, {}];
  for (let i = 0; i < 100; i++) open(leaking);
  expect(() => open(leaking)).toThrow("no memory for more open calls");
  charge("ann");
  open(next);
  for (let i = 0; i < 3; i++) calls.release(open(next));
});

test("a client can have its own maximum of leases and of watches", async () => {
  const refused: string[] = [];
  const { grant, openWatch } = await memberOf(1e6, {
    maxOf: (_kind, client) => (client === "ann" ? 1 : undefined),
    refused: (kind, client) => refused.push(`${kind} of ${client}`),
  });
  for (const client of ["ann", "bob", "bob"]) grant(client);
  expect(() => grant("ann")).toThrow('too many leases: client "ann" may have 1 at this member');
  const [first, second] = [openWatch("ann"), openWatch("ann")];
  expect(first.send("createRequest")).toBe("");
  expect(second.send("createRequest")).toMatch(/^too many watches: client "ann" may have 1/);
  first.send("cancelRequest");
  expect(second.send("createRequest")).toBe("");
  expect(refused).toEqual(["leases of ann", "watches of ann"]);
});
