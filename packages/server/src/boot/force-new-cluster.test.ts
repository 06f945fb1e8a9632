import { decodeProposal, raftinternalpb } from "@kvorum/api";
import { type MemoryFileSystem, SimulatedClock } from "@kvorum/base";
import {
  ConfChangeType,
  decodeConfChange,
  type Entry,
  EntryType,
  encodeConfChange,
  type HardState,
} from "@kvorum/raft";
import { beforeEach, describe, expect, test } from "vitest";
import { newFileSystem, openWal, START, WAL_DIRECTORY } from "../data-dir/wal/test-support.ts";
import { Wal } from "../data-dir/wal/wal.ts";
import type { LogWrites } from "../replication/consensus/log/log-writes.ts";
import type { OpenedRaftLog } from "../replication/consensus/log/open-raft-log.ts";
import { recordingLogger } from "../shared/observe/testing/recording-logger.ts";
import { forceNewCluster } from "./force-new-cluster.ts";

const { InternalRaftRequest } = raftinternalpb;
const SELF = 2n;
const METADATA = { memberId: SELF, clusterId: 9n };
const PLACE = { directory: WAL_DIRECTORY, metadata: METADATA, segmentBytes: 64 * 1024 };
let fs: MemoryFileSystem;

beforeEach(async () => {
  fs = await newFileSystem();
});

function change(index: number, type: ConfChangeType, nodeId: bigint, term = 1): Entry {
  const context = new Uint8Array(0);
  return { term, index, ...encodeConfChange({ id: 0n, type, nodeId, context }) };
}

function normal(index: number, text: string, term = 2): Entry {
  const put = { key: Buffer.from(text) };
  const data = InternalRaftRequest.encode(InternalRaftRequest.fromPartial({ put })).finish();
  return { term, index, type: EntryType.Normal, data };
}

async function logWith(hardState: HardState, entries: Entry[]): Promise<OpenedRaftLog> {
  const wal = await Wal.create({ fs, ...PLACE, initial: { hardState, entries } });
  return {
    wal,
    ...METADATA,
    hardState,
    entries,
    confState: undefined,
    compacted: START,
    history: { index: 0, origin: undefined, epochs: [] },
    writes: {} as LogWrites,
  };
}

const TIMING = { clock: new SimulatedClock(), get: () => undefined };

async function force(log: OpenedRaftLog, consistentIndex: number): Promise<OpenedRaftLog> {
  const forced = await forceNewCluster(log, {
    consistentIndex,
    ...TIMING,
    logger: recordingLogger(),
  });
  await forced.wal.close();
  return forced;
}

function shown(entries: readonly Entry[]): string[] {
  return entries.map((entry) => {
    if (entry.type === EntryType.Normal && decodeProposal(entry.data).other?.revisionJump)
      return `${entry.index}@${entry.term} jump`;
    if (entry.type === EntryType.Normal)
      return `${entry.index} ${InternalRaftRequest.decode(Buffer.from(entry.data)).put?.key ?? ""}`;
    const change = decodeConfChange(entry.type, entry.data);
    if (change === undefined || !("type" in change)) throw new Error("no conf change");
    const name = Object.entries(ConfChangeType).find(([, type]) => type === change.type)?.[0];
    const context = Buffer.from(change.context).toString();
    return `${entry.index}@${entry.term} ${name} ${change.nodeId} ${context}`.trim();
  });
}

const FOUNDED = [
  change(1, ConfChangeType.AddNode, 1n),
  change(2, ConfChangeType.AddNode, SELF),
  normal(3, "a"),
  normal(4, "b"),
  normal(5, "tail"),
];

describe("the log of a cluster of two", () => {
  test("ends with the jump and the removal of the other, committed, after the tail", async () => {
    const log = await logWith({ term: 3, vote: 1n, commit: 4 }, FOUNDED);
    const forced = await force(log, 0);
    const expected = [...shown(FOUNDED), "6@4 jump", "7@4 RemoveNode 1"];
    expect(shown(forced.entries)).toEqual(expected);
    expect(forced.hardState).toEqual({ term: 4, vote: SELF, commit: 7 });
    const found = await openWal(fs);
    expect(shown(found.entries), "and so it is on the disk").toEqual(expected);
    expect(found.hardState).toEqual({ term: 4, vote: SELF, commit: 7 });
    await found.wal.close();
  });

  test("what the engine has is committed, even when the log doesn't say so", async () => {
    const entries = [...FOUNDED.slice(0, 2), change(3, ConfChangeType.RemoveNode, 1n, 2)];
    const forced = await force(await logWith({ term: 3, vote: 1n, commit: 2 }, entries), 3);
    expect(shown(forced.entries)).toEqual(shown(entries));
  });

  test("warnings name what is kept and who is removed", async () => {
    const log = await logWith({ term: 3, vote: 1n, commit: 4 }, FOUNDED);
    const warned: unknown[] = [];
    const logger = recordingLogger((level, _, fields) => level === "warn" && warned.push(fields));
    await (await forceNewCluster(log, { consistentIndex: 0, ...TIMING, logger })).wal.close();
    expect(warned).toMatchObject([
      { "entry-index": 5, "number-of-kept-entries": 1 },
      { "removed-member-ids": ["1"] },
    ]);
  });

  test("waits for a credible clock, and can be stopped meanwhile", async () => {
    const [clock, stop] = [new SimulatedClock(0), new AbortController()];
    const messages: string[] = [];
    const logger = recordingLogger((_, message) => messages.push(message));
    const options = { ...TIMING, consistentIndex: 0, clock, logger };
    const log = await logWith({ term: 3, vote: 1n, commit: 4 }, FOUNDED);
    const stopped = forceNewCluster(log, { ...options, signal: stop.signal }).catch(String);
    const forced = forceNewCluster(log, options);
    await clock.run(60_000);
    expect(messages.join()).toContain("the clock shows 1970-01-01");
    stop.abort("stopped");
    clock.jumpWall(Date.UTC(2030, 0));
    await clock.run(1_000);
    expect(await stopped).toBe("stopped");
    expect(shown((await forced).entries)).toContain("6@4 jump");
    await log.wal.close();
  });

  test("jumps again if a torn write has left a jump, which is outdated by now", async () => {
    const first = await force(await logWith({ term: 3, vote: 1n, commit: 4 }, FOUNDED), 0);
    fs = await newFileSystem();
    const torn = await logWith({ term: 3, vote: 1n, commit: 4 }, first.entries.slice(0, -1));
    expect(shown((await force(torn, 0)).entries).slice(5)).toEqual([
      "6@4 jump",
      "7@5 jump",
      "8@5 RemoveNode 1",
    ]);
  });

  test("forcing it again changes nothing more", async () => {
    const first = await force(await logWith({ term: 3, vote: 1n, commit: 4 }, FOUNDED), 0);
    const { wal, hardState, entries } = await openWal(fs);
    const again = await force({ ...first, wal, hardState, entries }, 0);
    expect(shown(again.entries)).toEqual(shown(first.entries));
  });
});

test.each([
  ["its log", [change(3, ConfChangeType.RemoveNode, SELF)], false],
  ["its engine", [normal(3, "a")], true],
])("a member that %s knows as removed is refused, and its log kept", async (_, last, isRemoved) => {
  const entries = [...FOUNDED.slice(0, 2), ...last];
  const log = await logWith({ term: 2, vote: 0n, commit: 3 }, entries);
  const options = { consistentIndex: 0, isRemoved, ...TIMING, logger: recordingLogger() };
  await expect(forceNewCluster(log, options)).rejects.toThrow(/member 2, which was removed/);
  await log.wal.close();
  const found = await openWal(fs);
  expect(shown(found.entries)).toEqual(shown(entries));
  await found.wal.close();
});

test.each([
  ["no entry", 0],
  ["only entries from before its addition", 2],
])("a joiner with %s is refused, and its log kept", async (_, count) => {
  const entries = [change(1, ConfChangeType.AddNode, 1n), normal(2, "a", 1)].slice(0, count);
  const log = await logWith({ term: 1, vote: 0n, commit: count }, entries);
  await expect(force(log, count)).rejects.toThrow(/member 2, which has not caught up/);
  await log.wal.close();
  const found = await openWal(fs);
  expect(shown(found.entries)).toEqual(shown(entries));
  await found.wal.close();
});

test("one whose addition is in its uncommitted tail adds itself before the others go", async () => {
  const entries = [
    change(1, ConfChangeType.AddNode, 1n),
    normal(2, "a", 1),
    change(3, ConfChangeType.AddNode, 5n),
    change(4, ConfChangeType.AddLearnerNode, 3n),
    normal(5, "b", 1),
    change(6, ConfChangeType.AddLearnerNode, SELF),
  ];
  const forced = await force(await logWith({ term: 1, vote: 0n, commit: 5 }, entries), 0);
  expect(shown(forced.entries).slice(6)).toEqual([
    "7@2 jump",
    '8@2 AddNode 2 {"id":2,"peerURLs":["http://localhost:2380"]}',
    "9@2 RemoveNode 1",
    "10@2 RemoveNode 3",
    "11@2 RemoveNode 5",
  ]);
});

describe("a tail with a membership change", () => {
  const entries = [
    ...FOUNDED,
    change(6, ConfChangeType.AddNode, 5n, 2),
    ...[7, 8, 9].map((index) => normal(index, "later".repeat(200))),
  ];
  const state = { term: 2, vote: SELF, commit: 4 };
  const expected = ["5 tail", "6 ", ...shown(entries.slice(6)), "10@3 jump", "11@3 RemoveNode 1"];

  test("keeps its data, in a new term from the emptied change on", async () => {
    const forced = await force(await logWith(state, entries), 0);
    expect(shown(forced.entries).slice(4)).toEqual(expected);
    expect(forced.entries.slice(4).map(({ term }) => term)).toEqual([2, 3, 3, 3, 3, 3, 3]);
    expect(forced.history).toMatchObject({
      index: 11,
      epochs: [{ term: 2 }, { term: 3, first: 6, last: 11 }],
    });
    const found = await openWal(fs);
    expect([shown(found.entries).slice(4), found.hardState.commit]).toEqual([expected, 11]);
    await found.wal.close();
  });

  test("loses none of it to a power loss meanwhile", async () => {
    const kept = expected.slice(0, -1);
    for (let turns = 0; turns < 100; turns++) {
      fs = await newFileSystem(turns);
      const log = await logWith(state, entries);
      const forcing = Promise.allSettled([force(log, 0)]);
      for (let i = 0; i < turns >> 1; i++) await Promise.resolve();
      fs = fs.crash("tear");
      await forcing;
      const again = await force({ ...log, ...(await openWal(fs)) }, 0);
      expect(shown(again.entries).slice(4, 10), `${turns}`).toEqual(kept);
      expect(shown(again.entries).at(-1), `${turns}`).toMatch(/RemoveNode 1$/);
    }
  });
});

test("after a snapshot its configuration counts, with the changes since", async () => {
  const log = await logWith({ term: 4, vote: 0n, commit: 0 }, []);
  const confState = {
    voters: [1n, SELF],
    learners: [7n],
    votersOutgoing: [],
    learnersNext: [],
    autoLeave: false,
  };
  await log.wal.saveSnapshot({ index: 10, term: 3, confState });
  const entries = [change(11, ConfChangeType.RemoveNode, 1n, 4)];
  const hardState = { term: 4, vote: 0n, commit: 11 };
  await log.wal.append(hardState, entries, { sync: true });
  const compacted = { index: 10, term: 3 };
  const forced = await force({ ...log, confState, compacted, entries, hardState }, 10);
  expect(shown(forced.entries)).toEqual(["11@4 RemoveNode 1", "12@5 jump", "13@5 RemoveNode 7"]);
});

test("the last voter is still a member after its removal was committed and refused", async () => {
  const entries = [
    change(1, ConfChangeType.AddNode, SELF),
    change(2, ConfChangeType.RemoveNode, SELF),
  ];
  const forced = await force(await logWith({ term: 1, vote: 0n, commit: 2 }, entries), 2);
  expect(forced.entries).toEqual(entries);
});
