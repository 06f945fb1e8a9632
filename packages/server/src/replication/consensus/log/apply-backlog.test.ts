import { setImmediate as settled } from "node:timers/promises";
import type { Entry } from "@kvorum/raft";
import { expect, test } from "vitest";
import { makeEntries } from "../../../data-dir/wal/test-support.ts";
import { ApplyBacklog } from "./apply-backlog.ts";

function open(read: (first: number) => Promise<Entry[]>) {
  const events: string[] = [];
  const core = { compacted: 9 };
  const backlog = new ApplyBacklog({
    node: {
      unloaded: { first: 10, last: 90 },
      lastIndex: 100,
      termAt: (index) => (index >= core.compacted ? 1 : undefined),
    },
    log: {
      read: ({ first }) => {
        events.push(`read ${first}`);
        return read(first);
      },
    },
    wake: () => void events.push("wake"),
    onFault: (error) => void events.push(String(error)),
  });
  return { backlog, events, core };
}

test("reads a chunk once, however often it is asked for", async () => {
  const { backlog, events } = open(async (first) => makeEntries(first, 2));
  expect([backlog.take(10), backlog.take(10)]).toEqual([undefined, undefined]);
  await settled();
  expect(backlog.take(10)?.map(({ index }) => index)).toEqual([10, 11]);
  expect(events).toEqual(["read 10", "wake"]);
});

test("a log that can't be read is a fault of the member", async () => {
  const { backlog, events } = open(() => Promise.reject(new Error("the disk broke")));
  backlog.take(10);
  await settled();
  backlog.take(10);
  expect(events).toEqual(["read 10", "Error: the disk broke", "wake"]);
});

test("entries that a snapshot has replaced meanwhile are not missed", async () => {
  const { backlog, events, core } = open(() => Promise.reject(new Error("no such entry")));
  backlog.take(10);
  core.compacted = 100;
  await settled();
  expect(events).toEqual(["read 10", "wake"]);
});
