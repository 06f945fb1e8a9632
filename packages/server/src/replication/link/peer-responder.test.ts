import { SimulatedClock } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import type { HashCaller } from "@kvorum/mvcc";
import { expect, test } from "vitest";
import { enableUsers } from "../../testing/enable-users.ts";
import { openContent } from "../../testing/open-content.ts";
import { PeerResponder, type PeerResponderOptions, timedCaller } from "./peer-responder.ts";

test.each([
  [undefined, { kind: "failed", reason: "etcdserver: user name is empty" }],
  ["ann.1", { kind: "failed", reason: "etcdserver: permission denied" }],
  ["root.1", { kind: "promoted", members: [] }],
])("a promotion that a peer brings needs the token of root: %s", async (token, response) => {
  const clock = new SimulatedClock();
  const opened = await openContent(clock);
  enableUsers(opened.auth);
  const responder = new PeerResponder({
    opened,
    clock,
    consensus: { requestTimeoutMs: 7_000 },
    membership: () => ({ promoteHere: async () => [] }),
  } as unknown as PeerResponderOptions);
  expect(await responder.promote(2n, token)).toEqual(response);
});

test.each([
  [{}, "failed"],
  [{ timeoutMs: 300_000 }, "hash"],
])("a hash of minutes is made only for a member that waits for it: %j", async (patience, kind) => {
  const clock = new SimulatedClock();
  const hashKv = async (_revision: number, caller: HashCaller) => {
    clock.stall(1_000);
    caller.onProgress?.(200e6, 20e9);
    return {};
  };
  const responder = new PeerResponder({
    opened: { store: { hashKv } },
    clock,
    consensus: { requestTimeoutMs: 7_000 },
  } as unknown as PeerResponderOptions);
  expect(await responder.hashKv(5, { cancelled: false, ...patience })).toMatchObject({ kind });
});

const GB = 1e9;

function progressAfter(tookMs: number, readBytes: number, totalBytes: number): () => void {
  let nowMs = 1_000;
  const caller = timedCaller({ cancelled: false }, { ...nodeClock, nowMs: () => nowMs }, 7_000);
  nowMs += tookMs;
  return () => caller.onProgress!(readBytes, totalBytes);
}

test("a hash that would take far longer than its asker waits is given up", () => {
  expect(progressAfter(500, 0.25 * GB, 20 * GB)).toThrow("can't be hashed within 7s");
});

test.each([
  ["has only begun", 400, 0, 20 * GB],
  ["may be in time", 1_000, 0.5 * GB, 5 * GB],
  ["is of a small store, however slow", 3_000, 0, GB],
])("a hash that %s goes on", (_name, tookMs, readBytes, totalBytes) => {
  expect(progressAfter(tookMs, readBytes, totalBytes)).not.toThrow();
});
