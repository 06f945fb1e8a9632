import { mvccpb } from "@kvorum/api";
import { expect, test } from "vitest";
import { KeyQueue } from "./key-queue.js";
import type { RecipeClient } from "./session.js";

test("when the one before gives up, a client waits for the one who holds the lock", async () => {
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
