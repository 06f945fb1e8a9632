import { apiError, decodeProposal } from "@kvorum/api";
import { InvariantError, SimulatedClock } from "@kvorum/base";
import { beforeEach, expect, test } from "vitest";
import type { ProposalOwner } from "../../state-machine/apply/pending-proposals.ts";
import { ProposalIds } from "../consensus/proposals/proposal-ids.ts";
import { Proposer } from "../consensus/proposals/proposer.ts";
import { FakeNode } from "../consensus/testing/fake-node.ts";
import { Publisher } from "./publisher.ts";

const MEMBER = { id: 7n, name: "m7", clientUrls: ["http://c"] };
/** Longer than the pause between two attempts. */
const LATER_MS = 1_000;

let clock: SimulatedClock;
let attempts: { data: Uint8Array; low: number; owner: ProposalOwner }[];
let refusal: Error | undefined;
let publisher: Publisher;

beforeEach(() => {
  clock = new SimulatedClock();
  attempts = [];
  refusal = undefined;
  const proposer = {
    proposeEncoded(low: number, data: Uint8Array, owner: ProposalOwner) {
      if (refusal !== undefined) throw refusal;
      attempts.push({ low, data, owner });
    },
  } as unknown as Proposer;
  const ids = new ProposalIds({ memberId: 7n, wallMs: 0 });
  publisher = new Publisher({ proposer, ids, clock });
});

test("the attributes are proposed under an id of this member, until they are applied", async () => {
  const published = publisher.publishAttributes(MEMBER);
  const proposal = decodeProposal(attempts[0]!.data);
  expect([proposal.idHigh, proposal.idLow]).toEqual([7, attempts[0]!.low]);
  expect(proposal.other?.clusterMemberAttrSet).toEqual({
    memberID: 7n,
    memberAttributes: { name: "m7", clientUrls: ["http://c"] },
  });
  attempts[0]!.owner.failed(apiError("timeout"));
  clock.advance(LATER_MS);
  expect(attempts.length).toBe(2);
  expect(attempts[1]!.low).not.toBe(attempts[0]!.low);
  attempts[1]!.owner.applied({ kind: "none" });
  await published;
  clock.advance(LATER_MS);
  expect(attempts.length).toBe(2);
});

test("a proposal that a snapshot may have replaced is repeated at once", async () => {
  const published = publisher.publishAttributes(MEMBER);
  publisher.repeat();
  expect(attempts.length).toBe(2);
  attempts[1]!.owner.applied({ kind: "none" });
  await published;
  attempts[0]!.owner.failed(apiError("timeout"));
  publisher.repeat();
  clock.advance(LATER_MS);
  expect(attempts.length).toBe(2);
});

test("an immediate refusal is retried too", async () => {
  refusal = apiError("tooManyRequests");
  const published = publisher.setClusterVersion("3.7.0", () => true);
  refusal = undefined;
  clock.advance(LATER_MS);
  expect(decodeProposal(attempts[0]!.data).other?.clusterVersionSet).toEqual({ ver: "3.7.0" });
  attempts[0]!.owner.applied({ kind: "none" });
  await published;
});

test("a broken invariant is not tried again", async () => {
  refusal = new InvariantError("a broken core");
  await expect(publisher.setClusterVersion("3.7.0", () => true)).rejects.toThrow(refusal);
});

test("a stopped publisher tries no more", () => {
  publisher.setClusterVersion("3.7.0", () => true).catch(() => {});
  attempts[0]!.owner.failed(apiError("stopped"));
  publisher.stop();
  clock.advance(LATER_MS);
  expect(attempts.length).toBe(1);
});

test("what was lost with a leader goes to the next one at once", async () => {
  const node = new FakeNode();
  const ids = new ProposalIds({ memberId: 7n, wallMs: 0 });
  const proposer = new Proposer({
    node,
    ids,
    clock,
    wake: () => {},
    requestBytesMax: 1_000,
    requestTimeoutMs: 7_000,
  });
  publisher = new Publisher({ proposer, ids, clock });
  const published = publisher.publishAttributes(MEMBER);
  proposer.flush();
  node.term = 2;
  proposer.flush();
  expect(node.proposed.length).toBe(2);
  proposer.take(ids.high, ids.nextLow() - 1)?.applied({ kind: "none" });
  await published;
});

test("a leader that was deposed does not propose its version again", async () => {
  let isLeader = true;
  const published = publisher.setClusterVersion("3.0.0", () => isLeader);
  isLeader = false;
  attempts[0]!.owner.failed(apiError("leaderChanged"));
  expect(attempts).toHaveLength(1);
  await expect(published).rejects.toThrow("not leader");
});
