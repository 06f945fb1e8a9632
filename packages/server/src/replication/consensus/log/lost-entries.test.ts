import { type Message, MessageType } from "@kvorum/raft";
import { expect, test } from "vitest";
import { findLostEntries } from "./lost-entries.ts";

const node = { id: 0xabcn, term: 3, lastIndex: 12 };
const { Heartbeat, App } = MessageType;

test.each([
  { what: "a heartbeat beyond the log", type: Heartbeat, term: 3, commit: 13, isLoss: true },
  { what: "the same in a newer term", type: Heartbeat, term: 4, commit: 13, isLoss: true },
  { what: "the same of a deposed leader", type: Heartbeat, term: 2, commit: 13, isLoss: false },
  { what: "a heartbeat at the log's end", type: Heartbeat, term: 3, commit: 12, isLoss: false },
  { what: "an append to a lagging member", type: App, term: 3, commit: 99, isLoss: false },
])("$what shows a loss: $isLoss", ({ isLoss, ...message }) => {
  const error = findLostEntries(node, message as unknown as Message);
  expect(error?.message).toEqual(isLoss ? expect.stringContaining("member remove abc") : undefined);
});
