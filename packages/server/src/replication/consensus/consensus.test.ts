import { SimulatedClock } from "@kvorum/base";
import { type Message, MessageType, type RaftStatus, type Snapshot } from "@kvorum/raft";
import { expect, test } from "vitest";
import { Consensus, type ConsensusOptions } from "./consensus.ts";
import { ProposalIds } from "./proposals/proposal-ids.ts";
import { FakeNode, readyWith } from "./testing/fake-node.ts";

const SNAPSHOT = { metadata: { index: 9, term: 1 } } as Snapshot;

function consensusOf(options: Partial<ConsensusOptions> = {}) {
  const [node, clock] = [new FakeNode(), new SimulatedClock()];
  const ids = new ProposalIds({ memberId: 1n, wallMs: 0 });
  const nothing = async () => {};
  const consensus = new Consensus({
    node,
    clock,
    ids,
    heartbeatIntervalMs: 100,
    electionTimeoutMs: 1_000,
    requestBytesMax: 100,
    members: () => [1n],
    connectedSinceMs: () => 0,
    isSnapshotAhead: () => true,
    log: { append: nothing },
    snapshots: { save: nothing, install: nothing },
    apply() {},
    send() {},
    onSoftState() {},
    onLateHeartbeat() {},
    onFault() {},
    ...options,
  });
  return { node, clock, ids, consensus };
}

test.each([
  { snapshot: undefined, times: 2 },
  { snapshot: SNAPSHOT, times: 1 },
])("a proposal of an earlier term is repeated unless a snapshot came: $times", async (given) => {
  const { node, clock, ids, consensus } = consensusOf();
  consensus.proposer.proposeEncoded(ids.nextLow(), Buffer.from("a"), { applied() {}, failed() {} });
  node.readies.push(readyWith({ snapshot: given.snapshot, mustSync: true }));
  await clock.run(1);
  node.term = 2;
  consensus.proposer.termBegan(2);
  await clock.run(1);
  expect(node.proposed).toHaveLength(given.times);
});

test.each([
  { what: "reaches a quorum", given: {}, ticks: [1, 2, 8, 9] },
  { what: "reaches it late", given: { fromTick: 9 }, ticks: [1, 2, 3, 4, 5, 6, 7, 8, 9, 10] },
  { what: "reaches too few", given: { reached: [2n] }, ticks: [1, 2, 3, 4] },
  { what: "has a leader", given: { leader: 2n }, ticks: [1, 2, 3, 4] },
  { what: "is told not to", given: { advances: false }, ticks: [1, 2, 3, 4] },
])("the first ticks of a member that $what", async ({ given, ticks }) => {
  const usual = { reached: [2n, 3n], fromTick: 3, leader: 0n, advances: true };
  const { reached, fromTick, leader, advances } = { ...usual, ...given };
  const seen: number[] = [];
  const { node, clock, consensus } = consensusOf({
    initialElectionTickAdvance: advances,
    connectedSinceMs: (id) => (seen.length + 1 >= fromTick && reached.includes(id) ? 0 : undefined),
  });
  let count = 0;
  const status = { confState: { voters: [1n, 2n, 3n, 4n] } } as unknown as RaftStatus;
  Object.assign(node, { leader, isLeader: false, tick: () => count++, status: () => status });
  consensus.start();
  while (seen.length < ticks.length) {
    await clock.run(100);
    seen.push(count);
  }
  expect(seen).toEqual(ticks);
});

test("a follower's held proposal is stepped after the message that shows that it needs no snapshot", () => {
  const { node, consensus } = consensusOf();
  const stepped: MessageType[] = [];
  const mayNeedSnapshot = () => stepped.length === 0;
  Object.assign(node, { mayNeedSnapshot, step: ({ type }: Message) => stepped.push(type) });
  for (const type of [MessageType.Prop, MessageType.AppResp]) {
    consensus.step({ type, from: 2n, entries: [] } as unknown as Message);
  }
  expect(stepped).toEqual([MessageType.AppResp, MessageType.Prop]);
});
