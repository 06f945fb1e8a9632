import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { serverLimits } from "../../shared/limits.ts";
import type { ProposalOwner } from "../../state-machine/apply/pending-proposals.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import { ProposalIds } from "../consensus/proposals/proposal-ids.ts";
import { Proposer } from "../consensus/proposals/proposer.ts";
import { FakeNode } from "../consensus/testing/fake-node.ts";
import { LeaseExpirer } from "./lease-expirer.ts";

test.each([
  ["for a hand-over", 0],
  ["for room", serverLimits.proposalsInFlightMax],
])("a revocation that waited %s ends with the leadership, and is made anew", (_why, inFlight) => {
  const [node, clock] = [new FakeNode(), new SimulatedClock()];
  const ids = new ProposalIds({ memberId: 1n, wallMs: 0 });
  const proposer = new Proposer({
    node,
    clock,
    ids,
    requestBytesMax: 1_000,
    requestTimeoutMs: 7_000,
    wake: () => {},
  });
  const opened = {
    leaseTime: clock,
    lessor: { expired: () => [5n], keyCountOf: () => 1 },
    auth: { rootInfo: () => undefined },
  } as unknown as OpenedStore;
  new LeaseExpirer({ opened, proposer, clock, node });
  const look = () => {
    clock.advance(serverLimits.leaseExpiryCheckMs);
    proposer.expire();
    proposer.flush();
  };
  const others = Array.from({ length: inFlight }, () => ids.nextLow());
  for (const id of others) proposer.proposeEncoded(id, Buffer.of(1), { applied() {}, failed() {} });
  proposer.flush();
  node.proposed.length = 0;
  node.result = { ok: false, reason: "transferring" };
  look();
  node.isLeader = false;
  node.result = { ok: true };
  look();
  expect(node.proposed).toEqual([]);
  for (const id of others) proposer.take(ids.high, id);
  node.isLeader = true;
  look();
  expect(node.proposed).toHaveLength(1);
});

test("a revocation is made in the name of root, and is not carried into the next term", () => {
  const clock = new SimulatedClock();
  const root = { username: "root", revision: 3 };
  const opened = {
    leaseTime: clock,
    lessor: { expired: () => [5n], keyCountOf: () => 1 },
    auth: { rootInfo: () => root },
  } as unknown as OpenedStore;
  const proposed: unknown[] = [];
  const propose: Proposer["propose"] = (_field, _request, { endsWithTerm }, user) => {
    proposed.push({ endsWithTerm, user });
  };
  new LeaseExpirer({ opened, proposer: { propose } as Proposer, clock, node: new FakeNode() });
  clock.advance(serverLimits.leaseExpiryCheckMs);
  expect(proposed).toEqual([{ endsWithTerm: true, user: root }]);
});

test.each(["appliedIndex", "term"] as const)(
  "a revocation that timed out in the log is not repeated until %s moves on",
  (moving) => {
    const [node, clock] = [new FakeNode(), new SimulatedClock()];
    const proposer = new Proposer({
      node,
      clock,
      ids: new ProposalIds({ memberId: 1n, wallMs: 0 }),
      requestBytesMax: 1_000,
      requestTimeoutMs: 7_000,
      wake: () => {},
    });
    const lessor = { expired: () => [5n], keyCountOf: () => 1 };
    const opened = { leaseTime: clock, lessor, auth: { rootInfo() {} } } as unknown as OpenedStore;
    new LeaseExpirer({ opened, proposer, clock, node });
    const proposedAfter = (looks: number) => {
      for (let i = 0; i < looks; i++) {
        clock.advance(serverLimits.leaseExpiryCheckMs);
        proposer.expire();
        proposer.flush();
      }
      return node.proposed.length;
    };
    node.lastIndex = 1;
    expect(proposedAfter(40)).toBe(1);
    node[moving]++;
    expect(proposedAfter(1)).toBe(2);
  },
);

test("with commits of 100 ms a thousand leases expire in a second, as in etcd", () => {
  const clock = new SimulatedClock();
  let next = 0n;
  const lessor = {
    keyCountOf: () => 1,
    expired: (most: number) => Array.from({ length: most }, () => next++),
  };
  const opened = { leaseTime: clock, lessor, auth: { rootInfo() {} } } as unknown as OpenedStore;
  const propose: Proposer["propose"] = (_field, _request, owner) => {
    clock.after(100, () => owner.applied(undefined as never));
  };
  const proposer = { propose } as Proposer;
  const expirer = new LeaseExpirer({ opened, proposer, clock, node: new FakeNode() });
  clock.advance(serverLimits.leaseExpiryCheckMs + 1_000);
  expect(expirer.expired).toBeGreaterThanOrEqual(1_000);
});

test.each([
  [1, serverLimits.leaseRevokesPendingMax],
  [1_000, serverLimits.leaseRevokeKeysPendingMax / 1_000],
  [1_000_000, 1],
])("of leases with %d keys, %d are revoked at a time", (keys, atOnce) => {
  const clock = new SimulatedClock();
  let last = 0n;
  const lessor = {
    expired: (count: number) => Array.from({ length: count }, () => ++last),
    keyCountOf: () => keys,
  };
  const opened = { leaseTime: clock, lessor, auth: { rootInfo() {} } } as unknown as OpenedStore;
  const owners: ProposalOwner[] = [];
  const propose: Proposer["propose"] = (_field, _request, owner) => void owners.push(owner);
  new LeaseExpirer({ opened, proposer: { propose } as Proposer, clock, node: new FakeNode() });
  clock.advance(2 * serverLimits.leaseExpiryCheckMs);
  expect([owners.length, last]).toEqual([atOnce, BigInt(atOnce)]);
  owners[0]!.applied(undefined as never);
  expect(owners).toHaveLength(atOnce + 1);
});
