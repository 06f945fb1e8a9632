import { setImmediate as settled } from "node:timers/promises";
import { SimulatedClock } from "@kvorum/base";
import { type Entry, EntryType } from "@kvorum/raft";
import { expect, test, vi } from "vitest";
import type { WantedEntries } from "../../../data-dir/wal/entry-reader.ts";
import { serverLimits } from "../../../shared/limits.ts";
import { ApplyBacklog } from "./apply-backlog.ts";
import { UnloadedEntries } from "./unloaded-entries.ts";

const data = new Uint8Array(256 * 1024);

/** A log of 500 entries, to which `load.appended` are added during each read. */
function growingLog() {
  const load = { appended: 24 };
  const asked: number[] = [];
  const node = {
    lastIndex: 500,
    appliedIndex: 0,
    termAt: () => 1,
    loaded: vi.fn(),
    compact: vi.fn(),
    get unloaded(): { first: number; last: number } {
      return { first: 1, last: this.lastIndex };
    },
  };
  const read = async ({ first, last, bytesMax }: WantedEntries): Promise<Entry[]> => {
    asked.push(bytesMax);
    node.lastIndex += load.appended;
    const length = Math.min(bytesMax / data.length, last - first + 1);
    return Array.from({ length }, (_, i) => ({
      type: EntryType.Normal,
      term: 1,
      index: first + i,
      data,
    }));
  };
  const options = {
    node,
    log: { read },
    clock: new SimulatedClock(),
    wake: vi.fn(),
    onFault: vi.fn(),
    logger: { warn: vi.fn() },
  };
  const [unloaded, backlog] = [new UnloadedEntries(options), new ApplyBacklog(options)];
  const readers = {
    follower: (low: number) => unloaded.from(low),
    engine: (low: number) => backlog.take(low),
  };
  const taken: (readonly Entry[])[] = [];
  let next = 1;
  /** @returns how many entries the reader is behind after so many reads */
  const follow = async (reader: keyof typeof readers, reads: number) => {
    const take = readers[reader];
    for (let i = 0; i < reads; i++) {
      for (let entries = take(next); entries !== undefined; entries = take(next)) {
        taken.push(entries);
        next += entries.length;
      }
      await settled();
    }
    return node.lastIndex - next;
  };
  return { node, load, asked, taken, follow, unloaded };
}

test.each(["follower", "engine"] as const)(
  "the %s gains on a log that grows fast",
  async (reader) => {
    const { follow, taken, asked } = growingLog();
    expect(await follow(reader, 25)).toBeLessThan(100);
    const indexes = taken.flat().map(({ index }) => index);
    expect(indexes).toEqual(indexes.map((_, i) => i + 1));
    expect(Math.max(...asked)).toBe(serverLimits.walChunkBytesMax);
  },
);

test("a large chunk is sent in messages of the usual size, and not kept", async () => {
  const { follow, taken, unloaded } = growingLog();
  await follow("follower", 8);
  const longest = Math.max(...taken.map(({ length }) => length));
  expect(longest * data.length).toBe(serverLimits.raftMessageBytesMax);
  expect(unloaded.from(taken.at(-1)![0]!.index)?.length).toBeUndefined();
});

test("chunks shrink again when the writes end", async () => {
  const { follow, node, load, asked } = growingLog();
  node.lastIndex = 10_000;
  await follow("follower", 8);
  load.appended = 0;
  await follow("follower", 30);
  expect(asked.at(-1)).toBe(serverLimits.raftMessageBytesMax);
});
