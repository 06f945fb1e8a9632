import { SimulatedClock } from "@kvorum/base";
import { expect, test } from "vitest";
import { recordingLogger } from "../../../shared/observe/testing/recording-logger.ts";
import { LeaderTransfer, type LeaderTransferOptions } from "./leader-transfer.ts";

const COMMITTED = 50;

interface Other {
  match: number;
  applied?: number;
  silentMs?: number;
  away?: boolean;
}

/** Member 1 leads; of the others the last has been connected longest. */
function leading(others: readonly Other[]) {
  const progress = new Map([{ match: COMMITTED }, ...others].map((of, i) => [BigInt(i + 1), of]));
  const targets: bigint[] = [];
  const node = {
    isLeader: true,
    leader: 1n,

    committedIndex: COMMITTED,
    status: () => ({ progress }),
    transferLeader(target: bigint) {
      targets.push(target);
      Object.assign(node, { leader: target, isLeader: false });
    },
  };
  const clock = new SimulatedClock();
  const lines: string[] = [];
  const logger = recordingLogger((_level, line) => lines.push(line));
  const reportOf = (id: bigint) => {
    const { applied, silentMs = 0 } = others[Number(id) - 2]!;
    return { applied, atMs: clock.nowMs() - silentMs };
  };
  const transfer = new LeaderTransfer({
    clock,
    logger,
    electionTimeoutMs: 1000,
    consensus: { node, wake() {}, reports: { of: reportOf } },
    cluster: { voters: () => [...progress.keys()].map((id) => ({ id })), member: () => ({}) },
    peers: {
      connectedSinceMs: (id: bigint) =>
        id === 1n || others[Number(id) - 2]!.away ? undefined : -Number(id),
    },
  } as unknown as LeaderTransferOptions);
  return { transfer, targets, clock, lines, node };
}

test.each([
  [1_300, "moved"],
  [4_100, "etcdserver: request timed out, leader transfer took too long"],
])("a client whose target takes over after %i ms hears: %s", async (tookMs, outcome) => {
  const { transfer, clock, node } = leading([{ match: COMMITTED }]);
  node.transferLeader = (target) =>
    void clock.after(tookMs, () => Object.assign(node, { leader: target }));
  const told = transfer.moveTo(2n).then(
    () => "moved",
    ({ message }) => message,
  );
  await clock.run(5_000);
  expect(await told).toBe(outcome);
});

test.each([
  ["campaigns", { leader: 0n, isLeader: false }, "no successor is elected yet"],
  ["does nothing", {}, "leadership transfer failed"],
])(
  "a leader that stops waits one election time-out for a target that %s",
  async (_, change, logged) => {
    const { transfer, clock, node, lines } = leading([{ match: COMMITTED }]);
    node.transferLeader = () => void clock.after(500, () => Object.assign(node, change));
    void transfer.handOver();
    await clock.run(1_100);
    expect(lines).toEqual([expect.stringContaining(logged)]);
  },
);

test("a leader whose successor stops with it hands over to the next", async () => {
  const others: Other[] = [{ match: COMMITTED }, { match: COMMITTED }];
  const { transfer, clock, node, targets, lines } = leading(others);
  const { transferLeader } = node;
  node.transferLeader = (target) => {
    if (target === 2n) transferLeader(target);
    else clock.after(50, () => Object.assign(others[1]!, { away: true }));
  };
  const handed = transfer.handOver();
  await clock.run(1_000);
  await handed;
  expect({ targets, lines }).toEqual({ targets: [2n], lines: [] });
});

test("a leader transfers its leadership to a voter that is connected and has all entries", async () => {
  const { transfer, targets } = leading([
    { match: 3 },
    { match: COMMITTED, away: true },
    { match: COMMITTED },
  ]);
  await transfer.yieldLeadership("unfit", {});
  expect(targets).toEqual([4n]);
});

test("a leader stays while no voter can take over, and logs that once", async () => {
  const other = { match: 3, applied: 3 };
  const { transfer, targets, lines } = leading([other]);
  for (const change of [{}, { match: COMMITTED }]) {
    Object.assign(other, change);
    await transfer.yieldLeadership("unfit", {}, 40);
  }
  expect(targets).toEqual([]);
  expect(lines).toEqual(["unfit"]);
  other.applied = 40;
  await transfer.yieldLeadership("unfit", {}, 40);
  expect(targets).toEqual([2n]);
});

test.each([
  { why: "has been connected longest", last: {}, target: 3n },
  { why: "has applied most", last: { applied: 49 }, target: 2n },
  { why: "has most, if it does not tell", last: { match: 49, applied: undefined }, target: 2n },
  { why: "responds", last: { silentMs: 600 }, target: 2n },
])("before a leader stops, it hands over to the voter that $why", async ({ last, target }) => {
  const fit = { match: COMMITTED, applied: COMMITTED };
  const { transfer, targets } = leading([fit, { ...fit, ...last } as Other]);
  await transfer.handOver();
  expect(targets).toEqual([target]);
});

test("a leader that is elected again transfers its leadership at most once a minute", async () => {
  const { transfer, targets, clock, node } = leading([{ match: COMMITTED }]);
  for (const waitMs of [0, 59_000, 1_000]) {
    Object.assign(node, { leader: 1n, isLeader: true });
    clock.advance(waitMs);
    await transfer.yieldLeadership("unfit", {});
  }
  expect(targets).toEqual([2n, 2n]);
});
