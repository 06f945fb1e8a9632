import { SimulatedClock } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { defaultLimits } from "../limits.ts";
import { Keepalive } from "./keepalive.ts";

const HOUR_MS = 3_600_000;

test.each([
  { intervalMs: HOUR_MS, timeoutMs: 1_000, ends: 1 },
  { intervalMs: 0, timeoutMs: 1_000, ends: 0 },
  { intervalMs: HOUR_MS, timeoutMs: 0, ends: 0 },
  { intervalMs: HOUR_MS, timeoutMs: 1_000 * HOUR_MS, ends: 0 },
])("a silent connection, %j", ({ intervalMs, timeoutMs, ends }) => {
  const clock = new SimulatedClock();
  const host = { sendPing: vi.fn(), onSilence: vi.fn() };
  new Keepalive({ minTimeMs: 5_000, intervalMs, timeoutMs }, defaultLimits, clock, host);
  clock.advance(10 * HOUR_MS);
  expect(host.onSilence).toHaveBeenCalledTimes(ends);
});
