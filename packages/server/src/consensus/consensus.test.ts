import { SimulatedClock } from "@kvorum/base";
import type { Snapshot } from "@kvorum/raft";
import { expect, test } from "vitest";
import { Consensus } from "./consensus.js";
import { ProposalIds } from "./proposal-ids.js";
import { FakeNode, readyWith } from "./testing/fake-node.js";

const SNAPSHOT = { metadata: { index: 9, term: 1 } } as Snapshot;

test.each([
  { snapshot: undefined, times: 2 },
  { snapshot: SNAPSHOT, times: 1 },
])("a proposal of an earlier term is repeated unless a snapshot came: $times", async (given) => {
  const [node, clock] = [new FakeNode(), new SimulatedClock()];
  const ids = new ProposalIds({ memberId: 1n, wallMs: 0 });
  const nothing = async () => {};
  const consensus = new Consensus({
    ...{ node, clock, ids, heartbeatIntervalMs: 100, electionTimeoutMs: 1_000 },
    ...{ requestBytesMax: 100, members: () => [1n], connectedSinceMs: () => 0 },
    ...{ log: { append: nothing }, snapshots: { save: nothing, install: nothing } },
    ...{ apply() {}, send() {}, onSoftState() {}, onLateHeartbeat() {}, onFault() {} },
  });
  consensus.proposer.proposeEncoded(ids.nextLow(), Buffer.from("a"), { applied() {}, failed() {} });
  node.readies.push(readyWith({ snapshot: given.snapshot, mustSync: true }));
  await clock.run(1);
  node.term = 2;
  consensus.proposer.termBegan(2);
  await clock.run(1);
  expect(node.proposed).toHaveLength(given.times);
});
