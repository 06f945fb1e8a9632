import { SimulatedClock } from "@kvorum/base";
import type { Progress } from "@kvorum/raft";
import { expect, test } from "vitest";
import { serverLimits } from "../../../shared/limits.ts";
import { recordingLogger } from "../../../shared/observe/testing/recording-logger.ts";
import { LaggingFollowers } from "./lagging-followers.ts";

const COUNT = 100;
const CATCH_UP = 50;

/**
 * `compact` does what a leader does at `lastIndex`, whose followers 2, 3, … stand as given; a number is
 * the match of one that is sent entries. An entry has one byte.
 */
function leader({ storeBytes = 0 } = {}) {
  const clock = new SimulatedClock();
  const reasons: unknown[] = [];
  const logger = recordingLogger(
    (level, _, { reason }) => level === "warn" && reasons.push(reason),
  );
  const away = new Set<bigint>();
  const status = { progress: new Map<bigint, Progress>(), firstIndex: 1, lastIndex: 0 };
  const followers = new LaggingFollowers({
    member: { clock, logger, snapshotCountEntries: COUNT, snapshotCatchUpEntries: CATCH_UP },
    status: () => status,
    isConnected: (id) => !away.has(id),
    logBytesAfter: (index) => status.lastIndex - index,
    storeBytes: () => storeBytes,
  });
  const compact = (lastIndex: number, ...standings: (number | Partial<Progress>)[]) => {
    status.lastIndex = lastIndex;
    const all = standings.map((match) =>
      typeof match === "number" ? { state: "replicate", match, next: lastIndex + 1 } : match,
    );
    status.progress = new Map(all.map((progress, i) => [BigInt(2 + i), progress as Progress]));
    const index = followers.spare(lastIndex - CATCH_UP);
    status.firstIndex = index + 1;
    return index;
  };
  return { clock, reasons, away, compact };
}

test("the log is kept for the slowest follower, however long it takes to catch up", () => {
  const { clock, compact } = leader();
  for (let last = 5_000, match = 10; match < last - CATCH_UP; last += COUNT, match += 110) {
    expect(compact(last, last, match, match + 5)).toBe(match);
    clock.advance(2 * serverLimits.lagStandstillMs);
  }
  expect(compact(100_000, 100_000, 99_990, 99_950)).toBe(99_950);
});

test("with a small store the log is not kept for a follower that is away or needs a snapshot anyway", () => {
  const { away, reasons, compact } = leader();
  away.add(2n);
  expect(compact(1_000, 10, 900)).toBe(900);
  away.clear();
  expect(compact(1_100, 899, 1_100)).toBe(1_050);
  expect(reasons).toEqual([]);
});

test("a follower that goes away while it catches up has some time to come back", () => {
  const { clock, reasons, away, compact } = leader();
  expect(compact(1_000, 10)).toBe(10);
  away.add(2n);
  clock.advance(serverLimits.lagStandstillMs - 1);
  expect(compact(1_100, 10)).toBe(10);
  clock.advance(1);
  expect(compact(1_200, 10)).toBe(1_150);
  expect(reasons).toEqual(["it takes no entries"]);
});

test.each([
  { behind: 1_000, entriesMax: 2_000 },
  { behind: CATCH_UP + 1, entriesMax: 2 * (COUNT + CATCH_UP) },
])("a follower that is $behind behind may fall back to $entriesMax", ({ behind, entriesMax }) => {
  const { compact } = leader();
  expect(compact(10 + behind, 10)).toBe(10);
  expect(compact(20 + entriesMax, 20)).toBe(20);
  expect(compact(31 + entriesMax, 30)).toBe(31 + entriesMax - CATCH_UP);
});

test("a follower that has caught up is judged anew when it falls behind again", () => {
  const { compact } = leader();
  expect(compact(100, 10)).toBe(10);
  expect(compact(200, 200)).toBe(150);
  expect(compact(5_000, 210)).toBe(210);
});

test("with a large store the log is kept for a follower that is away, up to a fraction of the store", () => {
  const { away, reasons, compact } = leader({ storeBytes: 1_000 / serverLimits.lagStoreShare });
  const gone = { state: "probe", match: 10, next: 11 } as const;
  away.add(2n);
  expect([100, 1_010, 1_011, 1_012].map((last) => compact(last, gone))).toEqual([10, 10, 961, 962]);
  expect(reasons).toEqual(["it is away"]);
});

test("a follower that comes back in time may take longer than that to catch up", () => {
  const { away, compact } = leader({ storeBytes: 1_000 / serverLimits.lagStoreShare });
  away.add(2n);
  expect(compact(1_000, 10)).toBe(10);
  away.clear();
  expect(compact(1_500, 20)).toBe(20);
});

test("a new leader keeps a margin, only once, for a follower that has never responded to it", () => {
  const { away, compact } = leader({ storeBytes: 1_000 / serverLimits.lagStoreShare });
  const silent = { state: "probe", match: 0, next: 501 } as const;
  away.add(2n);
  const compacted = [600, 1_400, 1_500, 1_600].map((last) => compact(last, silent));
  expect(compacted).toEqual([500 - CATCH_UP, 500 - CATCH_UP, 1_450, 1_550]);
});
