import { nodeClock } from "@kvorum/base/node";
import type { Client, Lock } from "@kvorum/client";
import { expect, onTestFinished, test, vi } from "vitest";
import { firstAborted } from "../first-aborted.ts";
import { graceMs, whileHeld } from "./while-held.ts";

test("a holder that is cut off has time to stop before its lease can expire", async () => {
  vi.useFakeTimers({ toFake: ["setTimeout", "clearTimeout"] });
  let nowMs = 0;
  const now = vi.spyOn(nodeClock, "nowMs").mockImplementation(() => nowMs);
  onTestFinished(() => {
    now.mockRestore();
    vi.useRealTimers();
  });
  // The one response takes a second, which the server has already counted.
  const keepAliveOnce = vi
    .fn(() => new Promise(() => {}))
    .mockImplementationOnce(() => new Promise((done) => setTimeout(done, 1_000, { TTL: 6 })));
  const client = { lease: { keepAliveOnce } } as unknown as Client;
  const held = { lease: 1n, lost: new AbortController().signal } as Lock;
  const lostAtMs = whileHeld(client, held, (lost) => firstAborted(lost).then(() => nowMs));
  while (nowMs < 7_000) {
    nowMs += 100;
    await vi.advanceTimersByTimeAsync(100);
  }
  expect((await lostAtMs) + graceMs(6)).toBe(6_000);
});
