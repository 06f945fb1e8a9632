import { SimulatedClock } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { recordingLogger } from "../observe/testing/recording-logger.js";
import { CorruptionMonitor, type CorruptionMonitorOptions } from "./corruption-monitor.js";

test("a stop ends the hash of a check under way", () => {
  const clock = new SimulatedClock();
  const hashKv = vi.fn((_revision: number, _caller: object) => new Promise(() => {}));
  const monitor = new CorruptionMonitor({
    id: 1n,
    member: { clock, logger: recordingLogger(), corruptionChecks: { periodicMs: 1_000 } },
    opened: { store: { hashKv } },
    consensus: { node: { isLeader: true } },
  } as unknown as CorruptionMonitorOptions);
  clock.advance(1_000);
  monitor.stop();
  expect(hashKv).toHaveBeenCalledExactlyOnceWith(0, { cancelled: true });
});
