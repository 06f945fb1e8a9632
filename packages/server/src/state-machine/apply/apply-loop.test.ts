import { apiError, encodeProposal, ProposalField } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import {
  type ConfChange,
  ConfChangeType,
  type Entry,
  EntryType,
  encodeConfChange,
} from "@kvorum/raft";
import { beforeEach, describe, expect, test } from "vitest";
import { serverLimits } from "../../shared/limits.ts";
import { ApplyLoop, type ApplyLoopOptions } from "./apply-loop.ts";

/** Entries that took less leave no event. */
const NOTED_MS = 100;

let clock: SimulatedClock;
let events: string[];
let pressure: boolean;
let apply: ApplyLoopOptions["apply"];

beforeEach(() => {
  clock = new SimulatedClock();
  events = [];
  pressure = false;
  apply = (proposal) => {
    events.push(`apply ${proposal.idLow}`);
    return { kind: "none" };
  };
});

function open(consistentIndex = 0, overrides: Partial<ApplyLoopOptions> = {}): ApplyLoop {
  return new ApplyLoop({
    clock,
    consistentIndex,
    consistentTerm: 1,
    prepare: () => true,
    apply: (...given) => apply(...given),
    takeOwner: (_high, low) => ({
      applied: ({ kind }) => void events.push(`${low} got ${kind}`),
      failed: (error) => void events.push(`${low} refused: ${error.message}`),
    }),
    applyConfChange: (change, index) =>
      void events.push(`conf change ${change.nodeId} at ${index}`),
    onEmptyEntry: ({ term, opensTerm }) =>
      void events.push(`${opensTerm ? "term" : "empty in"} ${term}`),
    onEntry: () => {},
    onFault: (error) => void events.push(`fault: ${String(error)}`),
    underPressure: () => pressure,
    isCommitFull: () => false,
    turnBytesMax: () => Number.POSITIVE_INFINITY,
    onApplied: (index) => void events.push(`applied ${index}`),
    onOutcome: (proposal, response, tookMs) => {
      const what = response === undefined ? "refusing" : "applying";
      if (tookMs >= NOTED_MS) events.push(`${what} ${proposal.idLow} took ${tookMs}`);
    },
    ...overrides,
  });
}

const memory = { take: (bytes: number) => Buffer.allocUnsafe(bytes) };

function entry(index: number, term = 1): Entry {
  const id = { high: 1, low: index };
  const data = encodeProposal(memory, id, ProposalField.compaction, new Uint8Array());
  return { type: EntryType.Normal, term, index, data };
}

function entries(from: number, to: number): Entry[] {
  return Array.from({ length: to - from + 1 }, (_, i) => entry(from + i));
}

const quiet = { takeOwner: () => undefined };

test("entries that take long leave the event loop a turn between them", () => {
  let nowMs = 0;
  apply = () => {
    nowMs += 0.6 * serverLimits.applyTurnMsMax;
    return { kind: "none" };
  };
  const turns: (() => void)[] = [];
  const slow = { nowMs: () => nowMs, soon: (turn: () => void) => turns.push(turn) };
  open(0, { ...quiet, clock: slow as unknown as SimulatedClock }).push(entries(1, 5));
  for (const turn of turns) turn();
  expect(events).toEqual(["applied 2", "applied 4", "applied 5"]);
});

test("the code that decides on a pause gets the number of waiting bytes", () => {
  const told: number[] = [];
  const loop = open(0, { ...quiet, underPressure: (bytes) => told.push(bytes) === 1 });
  const { length } = entry(1).data;
  loop.push(entries(1, 2));
  loop.push(entries(3, 3));
  clock.advance(1);
  expect(told).toEqual([2 * length, 3 * length, length]);
});

test("entries are applied in order, and their proposers get their results", () => {
  const loop = open();
  loop.push(entries(1, 2));
  expect(events).toEqual(["apply 1", "1 got none", "apply 2", "2 got none", "applied 2"]);
  expect(loop.appliedIndex).toBe(2);
});

test("an entry gets a response only while its proposer waits here", () => {
  const owner = { applied: () => {}, failed: () => {} };
  const owners = [owner, undefined, { ...owner, isOver: true }];
  const awaited: boolean[] = [];
  apply = (_proposal, _index, consumer) => {
    awaited.push(consumer !== false);
    return { kind: "none" };
  };
  open(0, { takeOwner: () => owners.shift() }).push(entries(1, 3));
  expect(awaited).toEqual([true, false, false]);
});

test("what the engine holds already is skipped without a trace", () => {
  const told: number[] = [];
  const loop = open(3, { ...quiet, onEntry: ({ index }) => void told.push(index) });
  loop.push(entries(1, 5));
  expect(events).toEqual(["apply 4", "apply 5", "applied 5"]);
  expect(told).toEqual([4, 5]);
});

test("a long queue is applied without the bound on a turn's bytes", () => {
  const loop = open(0, { turnBytesMax: () => 1 });
  loop.push(entries(1, serverLimits.applyGapEntriesMax - 1));
  expect(loop.appliedIndex).toBe(serverLimits.applyGapEntriesMax - 1);
});

test("a gap is a broken invariant", () => {
  const loop = open(0, quiet);
  loop.push(entries(1, 1));
  loop.push([entry(3)]);
  expect(events.at(-1)).toMatch(/^fault: InvariantError.* without gap: 3 follows 1/);
});

test("an entry's position is told before its effects", () => {
  const loop = open(0, {
    ...quiet,
    onEntry: ({ index, term }) => void events.push(`${index}@${term}`),
  });
  loop.push([entry(1, 7)]);
  expect(events).toEqual(["1@7", "apply 1", "applied 1"]);
  expect(loop.appliedTerm).toBe(7);
});

test("an empty entry begins a term; a conf change goes its own way", () => {
  const change: ConfChange = {
    id: 1n,
    type: ConfChangeType.AddNode,
    nodeId: 9n,
    context: new Uint8Array(),
  };
  const loop = open(0, quiet);
  loop.push([
    { type: EntryType.Normal, term: 4, index: 1, data: new Uint8Array() },
    { term: 4, index: 2, ...encodeConfChange(change) },
  ]);
  expect(events).toEqual(["term 4", "conf change 9 at 2", "applied 2"]);
});

describe("what applying throws", () => {
  test("is told to the proposer when it is a refusal, and applying goes on", () => {
    apply = ({ idLow }) => {
      if (idLow === 1) throw apiError("noSpace");
      return { kind: "none" };
    };
    open().push(entries(1, 2));
    expect(events).toEqual([
      "1 refused: etcdserver: mvcc: database space exceeded",
      "2 got none",
      "applied 2",
    ]);
  });

  test("ends everything when it is anything else", () => {
    apply = () => {
      throw new TypeError("broken");
    };
    const loop = open();
    loop.push(entries(1, 2));
    loop.push(entries(3, 3));
    expect(events).toEqual(["fault: TypeError: broken"]);
  });

  test("and lets nobody wait for an install behind it", async () => {
    const install = async () => ({ index: 9, term: 1 });
    const loop = open();
    apply = () => {
      throw new TypeError("broken");
    };
    pressure = true;
    loop.push(entries(1, 1));
    const queued = loop.install(install);
    pressure = false;
    clock.advance(1);
    await expect(queued).rejects.toThrow("broken");
    await expect(loop.install(install)).rejects.toThrow("broken");
  });

  test("ends everything as well for an entry that can't be read", () => {
    const data = Buffer.from([0xff, 0xff]);
    open().push([{ type: EntryType.Normal, term: 1, index: 1, data }]);
    expect(events).toEqual([expect.stringMatching(/^fault: /)]);
  });
});

test("under pressure entries wait, in order, until the engine has caught up", () => {
  const loop = open(0, quiet);
  pressure = true;
  loop.push(entries(1, 1));
  loop.push(entries(2, 2));
  clock.advance(5);
  expect(events.filter((event) => event.startsWith("apply"))).toEqual([]);
  pressure = false;
  clock.advance(1);
  expect(events.filter((event) => event.startsWith("apply"))).toEqual(["apply 1", "apply 2"]);
  expect(loop.appliedIndex).toBe(2);
});

test("a long batch leaves turns to others", () => {
  const turn = serverLimits.applyEntriesPerTurnMax;
  const loop = open(0, quiet);
  loop.push(entries(1, turn + 10));
  expect(loop.appliedIndex).toBe(turn);
  loop.push(entries(turn + 11, turn + 11));
  expect(loop.appliedIndex).toBe(turn);
  clock.advance(0);
  expect(loop.appliedIndex).toBe(turn + 11);
});

test("an entry that takes long is reported", () => {
  let tookMs = NOTED_MS - 1;
  apply = () => {
    clock.advance(tookMs);
    return { kind: "none" };
  };
  const loop = open(0, quiet);
  loop.push(entries(1, 1));
  tookMs = NOTED_MS;
  loop.push(entries(2, 2));
  expect(events).toEqual(["applied 1", `applying 2 took ${NOTED_MS}`, "applied 2"]);
});

test("a stopped loop applies nothing any more", () => {
  const loop = open(0, quiet);
  pressure = true;
  loop.push(entries(1, 1));
  loop.stop();
  pressure = false;
  clock.advance(10);
  loop.push(entries(2, 2));
  expect(loop.appliedIndex).toBe(0);
});

test("a snapshot is taken behind what came before it, and what follows waits for it", async () => {
  const loop = open(0, quiet);
  let finish = (_position: { index: number; term: number }) => {};
  const installed = loop.install(
    () =>
      new Promise((resolve) => {
        finish = resolve;
      }),
  );
  loop.push(entries(9, 11));
  expect(loop.appliedIndex).toBe(0);
  finish({ index: 10, term: 3 });
  await installed;
  await clock.run(0);
  expect(events.filter((event) => event.startsWith("apply"))).toEqual(["apply 11"]);
  expect(loop.appliedIndex).toBe(11);
});

describe("an entry of several time slices", () => {
  /** Each entry takes three slices. */
  function openSliced(): ApplyLoop {
    let slices = 0;
    return open(0, {
      prepare: ({ idLow }) => {
        events.push(`slice of ${idLow}`);
        return ++slices % 3 === 0;
      },
      onEntry: ({ index }) => void events.push(`position ${index}`),
    });
  }

  test("moves the position in its last slice, and the next entry waits for a turn", async () => {
    openSliced().push(entries(1, 2));
    await clock.run(0);
    expect(events.slice(0, 11).join(", ")).toBe(
      "slice of 1, applied 0, slice of 1, applied 0, " +
        "slice of 1, position 1, apply 1, 1 got none, applied 1, slice of 2, applied 1",
    );
  });

  test("goes on under pressure, which only its end can relieve", async () => {
    const loop = openSliced();
    loop.push(entries(1, 2));
    pressure = true;
    await clock.run(10);
    expect(loop.appliedIndex).toBe(1);
    loop.stop();
  });

  test("ends before a snapshot is installed", async () => {
    const loop = openSliced();
    loop.push(entries(1, 1));
    const installed = loop.install(async () => {
      events.push(`install at ${loop.appliedIndex}`);
      return { index: 9, term: 1 };
    });
    await clock.run(0);
    await installed;
    expect(events).toContain("install at 1");
  });

  test("is completed by a stop, and no later one is begun", async () => {
    const loop = openSliced();
    loop.push(entries(1, 2));
    loop.stop();
    await clock.run(10);
    expect(events).toEqual(["slice of 1", "applied 0", "position 1", "apply 1", "1 got none"]);
  });
});
