import { type Message, MessageType } from "@kvorum/raft";
import { expect, test } from "vitest";
import { HeldProposals } from "./held-proposals.js";

const proposal = (bytes: number) =>
  ({ type: MessageType.Prop, entries: [{ data: Buffer.alloc(bytes) }] }) as unknown as Message;

function handingOver() {
  const stepped: Message[] = [];
  const node = {
    isLeader: true,
    isTransferring: true,
    step: (each: Message) => stepped.push(each),
  };
  return { node, stepped, held: new HeldProposals(node, 100) };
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
