import { SimulatedClock } from "@kvorum/base";
import type { HashCaller } from "@kvorum/mvcc";
import { expect, test } from "vitest";
import { enableUsers } from "../../testing/enable-users.js";
import { openContent } from "../../testing/open-content.js";
import { PeerResponder, type PeerResponderOptions } from "./peer-responder.js";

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
