import { createPrng } from "@kvorum/base";
import { createRawNode, EntryType, type Message, MessageType } from "@kvorum/raft";
import { expect, test } from "vitest";
import { serverLimits } from "../../../shared/limits.ts";
import { confStateOf } from "../open-raft-node.ts";
import { EarlyAppends } from "./early-appends.ts";

const ENTRY_BYTES = 100;

/** The entry at `index`, of a leader whose earlier ones are all of term 1. */
function append(index: number, term = 1): Message {
  const entries = [{ type: EntryType.Normal, term, index, data: new Uint8Array(ENTRY_BYTES) }];
  return {
    type: MessageType.App,
    from: BigInt(1 + term),
    to: 1n,
    term,
    entries,
    commit: 0,
    index: index - 1,
    logTerm: index === 1 ? 0 : 1,
    snapshot: undefined,
    reject: false,
    rejectHint: 0,
    context: new Uint8Array(0),
  };
}

/** It has entry 1. */
function follower(bytesMax = 1_000 * ENTRY_BYTES) {
  const node = createRawNode({
    id: 1n,
    electionTicks: 10,
    heartbeatTicks: 1,
    preVote: true,
    checkQuorum: true,
    messageBytesMax: 1_000,
    inflightMessagesMax: 1,
    inflightBytesMax: 0,
    uncommittedBytesMax: 0,
    committedBytesMax: 1_000,
    disableForwarding: false,
    confState: confStateOf([1n, 2n, 3n].map((id) => ({ id, isLearner: false }))),
    hardState: { term: 0, vote: 0n, commit: 0 },
    compacted: { index: 0, term: 0 },
    prng: createPrng(1),
    entries: [],
    applied: 0,
    snapshot: () => undefined,
  });
  const early = new EarlyAppends(node, bytesMax);
  const responses = () => {
    const ready = node.ready();
    node.saved(ready);
    return ready.messagesAfterSync.map(({ index, reject }) => (reject ? `no ${index}` : index));
  };
  const receive = (...indexes: number[]) => {
    for (const index of indexes) early.step(append(index));
    return responses();
  };
  const tick = (count: number) => {
    for (let i = 0; i < count; i++) early.tick();
    return responses();
  };
  receive(1);
  return { node, early, responses, receive, tick };
}

const { earlyAppendTicks } = serverLimits;

test("a batch that comes last message first is taken whole, and nothing is refused", () => {
  const { receive, tick } = follower();
  for (const index of [6, 5, 4, 3]) {
    expect([receive(index), tick(earlyAppendTicks - 1)]).toEqual([[], []]);
  }
  expect(receive(2)).toEqual([6]);
  expect(receive(9, 11, 9, 7, 10, 8)).toEqual([11]);
  expect(tick(earlyAppendTicks)).toEqual([]);
});

test("a commit index and entries that begin at the same place are both taken", () => {
  const { node, early, receive } = follower();
  early.step(append(3));
  early.step({ ...append(3), entries: [], commit: 2 });
  expect([receive(2), node.committedIndex]).toEqual([[3], 2]);
});

test("a leader that asks again with each heartbeat gets a response", () => {
  const { receive, tick } = follower();
  const responses = Array.from({ length: earlyAppendTicks }, () => [...receive(9), ...tick(1)]);
  expect(responses.flat()).toEqual(["no 8"]);
});

test("the leader learns of a message that was lost, however many follow it", () => {
  const { receive, tick } = follower();
  const responses = [...receive(3)];
  for (let i = 0; i < earlyAppendTicks; i++) responses.push(...receive(4 + i), ...tick(1));
  expect(responses).toEqual(["no 2"]);
  expect(receive(2, 3)).toEqual([6]);
});

test("the beginning of a batch that is too long is accepted", () => {
  const { receive } = follower(2 * ENTRY_BYTES);
  expect(receive(6, 5, 4, 3, 2)).toEqual([4]);
  expect(receive(7, 6, 5)).toEqual([7]);
});

test("a new leader that looks for the end of the log gets a response at once", () => {
  const { early, responses, receive, tick } = follower();
  receive(4);
  early.step(append(9, 2));
  // The second tells the old leader of the new term.
  expect(responses()).toEqual(["no 8", 0]);
  early.step(append(8, 2));
  expect([responses(), tick(earlyAppendTicks)]).toEqual([["no 7"], []]);
});

/** Two entries fit, and the third spends the budget. */
const BUDGET_BYTES = 2 * (ENTRY_BYTES + serverLimits.entryOverheadBytes);

test("appends beyond the budget are held, unrefused, until earlier ones are applied", () => {
  const { node, early, responses, tick } = follower();
  early.renewBudget(BUDGET_BYTES);
  for (let index = 2; index <= 9; index++) early.step({ ...append(index), commit: 9 });
  expect([responses(), tick(2 * earlyAppendTicks)]).toEqual([[4], []]);
  node.applied(3);
  expect([early.renewBudget(BUDGET_BYTES), node.lastIndex]).toEqual([false, 4]);
  node.applied(4);
  expect([early.renewBudget(BUDGET_BYTES), responses()]).toEqual([true, [7]]);
});

test("uncommitted entries don't hold up the entry that would commit them", () => {
  const { early, responses, receive } = follower();
  early.renewBudget(0);
  expect(receive(2, 3, 4)).toEqual([2]);
  for (const index of [3, 4]) {
    early.renewBudget(0);
    expect(responses()).toEqual([index]);
  }
});
