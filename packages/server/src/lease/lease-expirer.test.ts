import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { ProposalIds } from "../consensus/proposal-ids.js";
import { Proposer } from "../consensus/proposer.js";
import { FakeNode } from "../consensus/testing/fake-node.js";
import { serverLimits } from "../limits.js";
import type { OpenedStore } from "../state/open-store.js";
import { LeaseExpirer } from "./lease-expirer.js";

test("a revocation that waited during a hand-over is not given to the next leader", () => {
  const [node, clock] = [new FakeNode(), new SimulatedClock()];
  const proposer = new Proposer({
    ...{ node, clock, ids: new ProposalIds({ memberId: 1n, wallMs: 0 }) },
    ...{ requestBytesMax: 1_000, requestTimeoutMs: 7_000, wake: () => {} },
  });
  const opened = {
    leaseTime: clock,
    lessor: { expired: () => [5n] },
    auth: { rootInfo: () => undefined },
  } as unknown as OpenedStore;
  new LeaseExpirer({ opened, proposer, clock, isLeader: () => node.isLeader });
  const look = () => {
    clock.advance(serverLimits.leaseExpiryCheckMs);
    proposer.flush();
  };
  node.answer = { ok: false, reason: "transferring" };
  look();
  node.isLeader = false;
  node.answer = { ok: true };
  look();
  expect(node.proposed).toEqual([]);
  node.isLeader = true;
  look();
  expect(node.proposed).toHaveLength(1);
});
