import { SimulatedClock } from "@kvorum/base";
import type { RawNode } from "@kvorum/raft";
import { beforeEach, describe, expect, test, vi } from "vitest";
import { encodeMembership } from "../../../data-dir/snap-files/membership-json.ts";
import type { SnapStore } from "../../../data-dir/snap-files/snap-store.ts";
import type { Wal } from "../../../data-dir/wal/wal.ts";
import { serverLimits } from "../../../shared/limits.ts";
import type { ReplicationOptions } from "../../replication-options.ts";
import { LogCompactor } from "./log-compactor.ts";

const COUNT = 100;
const CATCH_UP = 30;
const PROPOSED_BYTES = 1_234;

let clock: SimulatedClock;
let events: string[];
let applied: { index: number; term: number };
let failing: string;
let isLogNeeded: boolean;
let laggingAt: number;
let matchedByAll: number;
let segmentEntries: number;
let commitIndex: number;
let storeSegments: number;
const unload = vi.fn();
let unloaded: RawNode["unloaded"];

beforeEach(() => {
  unloaded = undefined;
  clock = new SimulatedClock();
  events = [];
  applied = { index: 0, term: 1 };
  failing = "";
  isLogNeeded = false;
  laggingAt = Number.POSITIVE_INFINITY;
  matchedByAll = 0;
  storeSegments = 1;
  segmentEntries = Number.POSITIVE_INFINITY;
  commitIndex = Number.POSITIVE_INFINITY;
});

function open(
  isPersistent = true,
  { isEphemeral = false, count = COUNT, catchUp = CATCH_UP } = {},
): LogCompactor {
  const step = async (name: string) => {
    await Promise.resolve();
    if (name.startsWith(failing) && failing !== "") throw new Error(`${failing} failed`);
    events.push(name);
  };
  const quiet = () => {};
  const member: Partial<ReplicationOptions> = {
    clock,
    snapshotCountEntries: count,
    snapshotCatchUpEntries: catchUp,
    walsMax: 5,
    snapshotsMax: 4,
    isEphemeral,
    logger: {
      debug: quiet,
      info: (text) => {
        if (text.startsWith("skip")) events.push(text);
      },
      warn: (text) => void events.push(text),
      error: quiet,
      fatal: quiet,
    },
    onFault: (error) => void events.push(`fault: ${String(error)}`),
  };
  return new LogCompactor(
    {
      member: member as ReplicationOptions,
      node: {
        get matchedByAll() {
          return matchedByAll;
        },
        compact: (index) => void events.push(`compact ${index}`),
        unload,
        get isLeader() {
          return matchedByAll > 0;
        },
        get unloaded() {
          return unloaded;
        },
      } as Partial<RawNode> as RawNode,
      wal: {
        commitIndex,
        saveSnapshot: ({ index }) => step(`record ${index}`),
        releaseTo: (index) => void events.push(`release ${index}`),
        purge: (max) => step(`purge ${max} wal`).then(() => []),
        segmentsBetween: (after, upTo) => Math.floor((upTo - after) / segmentEntries),
        indexBeforeSegments: (segments, upTo) => Math.max(0, upTo - segments * segmentEntries),
      } as Partial<Wal> as Wal,
      snaps: {
        save: ({ index, members }) =>
          step(`file ${index} of ${members.length} members`).then(() => ""),
        purge: (max) => step(`purge ${max} snap`).then(() => []),
      } as Pick<SnapStore, "save" | "purge"> as SnapStore,
      isPersistent,
      isLogNeeded: () => isLogNeeded,
      forcedIndex: 0,
      spareFollowers: (wanted) => Math.min(wanted, laggingAt),
      storeSegments: () => storeSegments,
      proposedBytes: () => PROPOSED_BYTES,
      flush: () => step("flush"),
      applied: () => applied,
      confState: () => ({
        voters: [1n],
        learners: [],
        votersOutgoing: [],
        learnersNext: [],
        autoLeave: false,
      }),
      membership: () => ({ members: [], removed: [], clusterVersion: undefined }),
    },
    0,
  );
}

/** Entries up to `index` were applied. */
async function reach(compactor: LogCompactor, index: number): Promise<void> {
  applied = { index, term: 1 };
  compactor.applied(index);
  await clock.run(0);
}

const SNAPSHOT_AT_101 = [
  "flush",
  "file 101 of 0 members",
  "record 101",
  `compact ${101 - CATCH_UP}`,
  "release 101",
];

test("exceeding the snapshot count flushes the engine, writes file and record, and then releases", async () => {
  const compactor = open();
  await reach(compactor, COUNT);
  expect(events).toEqual([]);
  await reach(compactor, COUNT + 1);
  expect(events).toEqual(SNAPSHOT_AT_101);
  await reach(compactor, 2 * COUNT + 1);
  expect(events).toEqual(SNAPSHOT_AT_101);
  await reach(compactor, 2 * COUNT + 2);
  expect(events.slice(5, 7)).toEqual(["flush", "file 202 of 0 members"]);
});

test("long entries make snapshots in between, which leave the log to the followers", async () => {
  segmentEntries = 60 / serverLimits.snapshotSegments;
  const compactor = open();
  await reach(compactor, 59);
  expect(events).toEqual([]);
  await reach(compactor, 60);
  expect(events.splice(0)).toEqual([
    "flush",
    "file 60 of 0 members",
    "record 60",
    "release 60",
    "purge 5 wal",
    "purge 4 snap",
  ]);
  await reach(compactor, COUNT + 1);
  expect(events).toEqual(SNAPSHOT_AT_101);
});

test("segments that pile up over several snapshots don't wait for the timer", async () => {
  segmentEntries = (2 * COUNT) / serverLimits.snapshotSegments;
  const compactor = open();
  const isPurged: boolean[] = [];
  for (const snapshot of [1, 2, 3, 4]) {
    await reach(compactor, snapshot * (COUNT + 1));
    isPurged.push(events.splice(0).includes("purge 5 wal"));
  }
  expect(isPurged).toEqual([false, true, false, true]);
});

describe("entries that take more room than the store", () => {
  const { catchUpSegmentsMin } = serverLimits;
  const compactions = () => events.filter((event) => event.startsWith("compact"));
  beforeEach(() => {
    segmentEntries = 1;
  });

  test.each([
    [1, 25, 25 - catchUpSegmentsMin],
    [20, 25, 5],
    [20, COUNT + 1, COUNT + 1 - 20],
    [50, COUNT + 1, COUNT + 1 - CATCH_UP],
  ])("of %i segments go at index %i up to %i", async (segments, index, compacted) => {
    storeSegments = segments;
    await reach(open(), index);
    expect(compactions()).toEqual([`compact ${compacted}`]);
  });

  test("get twice the room with twice the default --snapshot-catchup-entries", async () => {
    await reach(open(true, { catchUp: 10_000 }), 25);
    expect(compactions()).toEqual([`compact ${25 - 2 * catchUpSegmentsMin}`]);
  });

  test("stay for a member that gets a snapshot, or catches up", async () => {
    [isLogNeeded, laggingAt] = [true, 3];
    const compactor = open();
    await reach(compactor, 25);
    expect(compactions()).toEqual([]);
    isLogNeeded = false;
    await reach(compactor, 26);
    expect(compactions()).toEqual(["compact 3"]);
  });
});

test("the entries that a follower is catching up with stay, and so do their segments", async () => {
  laggingAt = 20;
  unloaded = { first: 21, last: 90 };
  await reach(open(), COUNT + 1);
  expect(events.slice(-2)).toEqual(["compact 20", "release 21"]);
});

test("no segment goes for a record that is ahead of the commit index in the log", async () => {
  commitIndex = COUNT;
  await reach(open(), COUNT + 1);
  expect(events).toEqual(SNAPSHOT_AT_101.slice(0, -1));
});

test("while a member gets a snapshot, the entries behind it stay", async () => {
  isLogNeeded = true;
  const compactor = open();
  await reach(compactor, COUNT + 1);
  expect(events).toEqual([
    ...SNAPSHOT_AT_101.slice(0, 3),
    "skip compaction since there is an inflight snapshot",
    "release 101",
  ]);
  isLogNeeded = false;
  await reach(compactor, COUNT + 2);
  expect(events.at(-1)).toBe(`compact ${101 - CATCH_UP}`);
  await reach(compactor, 2 * COUNT + 2);
  expect(events.at(-2)).toBe(`compact ${202 - CATCH_UP}`);
});

test("entries that are only on the disk stay there until they are compacted", async () => {
  const compactor = open();
  unloaded = { first: 40, last: 90 };
  await reach(compactor, COUNT + 1);
  expect(events.at(-1)).toBe("release 40");
  unloaded = undefined;
  await reach(compactor, 2 * COUNT + 2);
  expect(events.at(-1)).toBe("release 202");
});

test("memory keeps a short tail of the log, and on a leader what a follower lacks", () => {
  const compactor = open();
  compactor.applied(20);
  expect(unload).toHaveBeenCalledWith(serverLimits.logTailBytesMax, 20);
  matchedByAll = 25;
  compactor.applied(30);
  expect(unload).toHaveBeenCalledWith(serverLimits.logTailBytesMax, 25);
  // Short entries are bounded by their count.
  compactor.applied(serverLimits.logMemoryEntriesMax + 40);
  expect(unload).toHaveBeenCalledWith(0, 40);
});

test("a leader does not read back the entries whose proposals it holds", () => {
  const compactor = open();
  compactor.applied(20);
  expect(unload).toHaveBeenCalledWith(serverLimits.logMemoryBytesMax);
  unload.mockClear();
  matchedByAll = 25;
  compactor.applied(30);
  expect(unload).toHaveBeenCalledWith(serverLimits.logMemoryBytesMax + PROPOSED_BYTES);
  expect(unload).not.toHaveBeenCalledWith(serverLimits.logMemoryBytesMax);
});

test("between snapshots memory keeps what a member lacks, and what one that joins may begin with", async () => {
  const { logTrimEntries } = serverLimits;
  const compactor = open();
  // A snapshot is under way from here on, so nothing else compacts.
  applied = { index: CATCH_UP + logTrimEntries, term: 1 };
  compactor.applied(applied.index);
  matchedByAll = logTrimEntries - 1;
  compactor.applied(applied.index);
  expect(events).toEqual([]);
  matchedByAll = applied.index;
  compactor.applied(applied.index);
  expect(events).toEqual([`compact ${logTrimEntries}`]);
  compactor.applied(applied.index + logTrimEntries - 1);
  expect(events).toEqual([`compact ${logTrimEntries}`]);
  matchedByAll = 2 * logTrimEntries;
  compactor.applied(applied.index + 3 * logTrimEntries);
  expect(events).toEqual([`compact ${logTrimEntries}`, `compact ${2 * logTrimEntries}`]);
});

test("what is applied during a snapshot makes no second one at the same time", async () => {
  const compactor = open();
  applied = { index: 101, term: 1 };
  compactor.applied(101);
  applied = { index: 900, term: 1 };
  compactor.applied(900);
  await clock.run(0);
  expect(events).toEqual(SNAPSHOT_AT_101);
});

test("the record of a leader's snapshot follows that of the member's own, older snapshot", async () => {
  const compactor = open();
  applied = { index: 101, term: 1 };
  compactor.applied(101);
  const confState = { voters: [], learners: [], votersOutgoing: [], learnersNext: [] };
  const metadata = { index: 500, term: 2, confState: { ...confState, autoLeave: false } };
  const data = encodeMembership({ members: [], removed: [], clusterVersion: undefined });
  await compactor.saveReceived({ metadata, data });
  expect(events).toEqual([...SNAPSHOT_AT_101, "file 500 of 0 members", "record 500"]);
  compactor.release(500);
  await reach(compactor, 600);
  expect(events.at(-1)).toBe("release 500");
});

test.each([
  ["leader", 8, "compact 8"],
  ["follower", 0, "compact 10"],
])("the log in memory of a %s gives up long entries", async (_, matched, compaction) => {
  [segmentEntries, matchedByAll, applied] = [5, matched, { index: 10, term: 1 }];
  const compactor = open(false, { isEphemeral: true });
  compactor.applied(10);
  await compactor.stop();
  expect(events).toContain(compaction);
});

test("an engine without persistence keeps its whole log", async () => {
  const compactor = open(false);
  await reach(compactor, 1_000_000);
  expect(events).toEqual([]);
});

describe("a failure", () => {
  test.each(["flush", "file", "record"])(
    "of the %s is a fault, and nothing is released",
    async (what) => {
      failing = what;
      await reach(open(), 101);
      expect(events.at(-1)).toBe(`fault: Error: ${what} failed`);
      expect(events.join()).not.toMatch(/release|compact/);
    },
  );

  test("of a purge is a line in the log", async () => {
    open();
    failing = "purge";
    await clock.run(serverLimits.purgeMs);
    expect(events).toEqual(["failed to purge old files of the log"]);
  });
});

test("old files go every half a minute, until the stop, which waits for a snapshot", async () => {
  const compactor = open();
  await clock.run(serverLimits.purgeMs);
  expect(events).toEqual(["purge 5 wal", "purge 4 snap"]);
  applied = { index: 101, term: 1 };
  compactor.applied(101);
  await compactor.stop();
  expect(events.slice(2)).toEqual(SNAPSHOT_AT_101);
  await clock.run(serverLimits.purgeMs);
  expect(events.length).toBe(2 + SNAPSHOT_AT_101.length);
});

test("a high --snapshot-count keeps its entries, but a start need not read them all", async () => {
  const index = serverLimits.snapshotEntriesMax + 1;
  await reach(open(true, { count: 10 * index }), index);
  expect(events).toContain(`file ${index} of 0 members`);
  expect(events.filter((event) => event.startsWith("compact"))).toEqual([]);
});
