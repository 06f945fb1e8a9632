import { type Message, MessageType } from "@kvorum/raft";
import { expect, test } from "vitest";
import { HeldProposals } from "./held-proposals.ts";

const TICKS_MAX = 3;

const proposal = (bytes: number, from = 2n) =>
  ({
    type: MessageType.Prop,
    from,
    entries: [{ data: Buffer.alloc(bytes) }],
  }) as unknown as Message;

function handingOver() {
  const stepped: Message[] = [];
  const node = {
    isLeader: true,
    isTransferring: true,
    term: 1,
    mayNeedSnapshot: (_id: bigint) => false,
    step: (each: Message) => stepped.push(each),
  };
  const taken = new Set<bigint>();
  const isSnapshotAhead = (id: bigint) => !taken.has(id);
  const held = new HeldProposals({ node, isSnapshotAhead, bytesMax: 100, ticksMax: TICKS_MAX });
  return { node, stepped, taken, held };
}

/** One proposal of member 2 waits for its snapshot. */
function behind() {
  const leader = handingOver();
  Object.assign(leader.node, { isTransferring: false, mayNeedSnapshot: (id: bigint) => id === 2n });
  const first = proposal(1);
  expect(leader.held.holds(first)).toBe(true);
  return { ...leader, first };
}

test.each([true, false])("proposals are taken once after a hand-over that failed: %s", (failed) => {
  const { node, stepped, held } = handingOver();
  const proposals = [proposal(1), proposal(2)];
  expect(proposals.map((each) => held.holds(each))).toEqual([true, true]);
  held.tick();
  expect(stepped).toEqual([]);
  Object.assign(node, { isLeader: failed, isTransferring: false });
  held.tick();
  node.isLeader = true;
  held.tick();
  expect(stepped).toEqual(failed ? proposals : []);
  expect(held.holds(proposal(1))).toBe(false);
});

test("other messages pass, and so do proposals beyond the bound", () => {
  const { held } = handingOver();
  expect(held.holds({ ...proposal(1), type: MessageType.AppResp })).toBe(false);
  expect([100, 1].map((bytes) => held.holds(proposal(bytes)))).toEqual([true, false]);
});

test("a follower's proposals wait until its snapshot is taken, and keep their order", () => {
  const { held, stepped, taken, first } = behind();
  expect([held.holds(proposal(1, 3n)), stepped]).toEqual([false, []]);
  taken.add(2n);
  expect([held.holds(proposal(2)), stepped]).toEqual([false, [first]]);
});

test("held proposals wait only for a limited time", () => {
  const { held, stepped, first } = behind();
  for (let i = 1; i < TICKS_MAX; i++) held.tick();
  expect(stepped).toEqual([]);
  held.tick();
  expect(stepped).toEqual([first]);
});

test("held proposals are dropped in a later term, in which the follower may propose them again", () => {
  const { held, stepped, taken, node } = behind();
  node.term += 2;
  taken.add(2n);
  held.tick();
  expect(stepped).toEqual([]);
});
