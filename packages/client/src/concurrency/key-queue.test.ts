import { PassThrough } from "node:stream";
import { mvccpb } from "@kvorum/api";
import { SimulatedClock } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { limits } from "../limits.ts";
import { KeyQueue } from "./key-queue.ts";
import type { RecipeClient } from "./session.ts";

test("when the waiter ahead gives up, a client waits for the holder of the lock", async () => {
  const before = ["l/holds", "l/gives-up"];
  const get = async () => {
    return { header: { revision: 9 }, kvs: before.slice(-1).map((key) => ({ key })) };
  };
  const watched: string[] = [];
  async function* watch(key: string) {
    watched.push(key);
    before.pop();
    yield { events: [{ type: mvccpb.Event_EventType.DELETE }] };
  }
  const queue = new KeyQueue({ kv: { get }, watch } as unknown as RecipeClient, "l");
  await queue.waitUntilFirst(9, new AbortController().signal);
  expect(watched).toEqual(["l/gives-up", "l/holds"]);
});

test("a waiter whose watch stays silent finds the deletion by reading", async () => {
  let kvs = [{ key: "l/holds", createRevision: 3 }];
  const get = vi.fn(async () => ({ header: { revision: 9 }, kvs }));
  const watch = vi.fn(() => {
    const silent = new PassThrough({ objectMode: true });
    return Object.assign(silent, { cancel: () => silent.end() });
  });
  const clock = new SimulatedClock();
  const queue = new KeyQueue({ kv: { get }, watch } as unknown as RecipeClient, "l", clock);
  const isFirst = vi.fn();
  void queue.waitUntilFirst(9, new AbortController().signal).then(isFirst);
  await clock.run(2.5 * limits.queueCheckMs);
  expect([get.mock.calls.length, watch.mock.calls.length]).toEqual([3, 1]);
  kvs = [];
  await clock.run(limits.queueCheckMs);
  await expect.poll(() => isFirst).toHaveBeenCalled();
  get.mockClear();
  await clock.run(limits.queueCheckMs);
  expect(get).not.toHaveBeenCalled();
});
