import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { recordingLogger } from "../observe/testing/recording-logger.js";
import { LeaderTransfer, type LeaderTransferOptions } from "./leader-transfer.js";

const COMMITTED = 50;

/** Member 1 leads; of the others each has a log up to `match`, and is connected unless it is `away`. */
function leading(others: readonly { readonly match: number; readonly away?: boolean }[]) {
  const progress = new Map([{ match: COMMITTED }, ...others].map((of, i) => [BigInt(i + 1), of]));
  const targets: bigint[] = [];
  const node = {
    ...{ isLeader: true, leader: 1n, committedIndex: COMMITTED, status: () => ({ progress }) },
    transferLeader(target: bigint) {
      targets.push(target);
      node.leader = target;
    },
  };
  const clock = new SimulatedClock();
  const transfer = new LeaderTransfer({
    ...{ clock, logger: recordingLogger(), electionTimeoutMs: 1000 },
    consensus: { node, wake() {} },
    cluster: { voters: () => [...progress.keys()].map((id) => ({ id })), member: () => ({}) },
    peers: {
      connectedSinceMs: (id: bigint) => (id === 1n || others[Number(id) - 2]!.away ? undefined : 0),
    },
  } as unknown as LeaderTransferOptions);
  return { transfer, targets, clock };
}

test("a leader gives way to a voter that is connected and has all entries", async () => {
  const { transfer, targets } = leading([
    { match: 3 },
    { match: COMMITTED, away: true },
    { match: COMMITTED },
  ]);
  await transfer.giveWay("unfit", {});
  expect(targets).toEqual([4n]);
});

test("it stays where there is none", async () => {
  const { transfer, targets } = leading([{ match: 3 }]);
  await transfer.giveWay("unfit", {});
  expect(targets).toEqual([]);
});

test("one that leads again gives way once a minute at most", async () => {
  const { transfer, targets, clock } = leading([{ match: COMMITTED }]);
  for (const waitMs of [0, 59_000, 1_000]) {
    clock.advance(waitMs);
    await transfer.giveWay("unfit", {});
  }
  expect(targets).toEqual([2n, 2n]);
});
