import { SimulatedClock } from "@kvorum/base";
import { expect, test, vi } from "vitest";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import type { Target } from "../peer/peer-client.ts";
import { CorruptionMonitor, type CorruptionMonitorOptions } from "./corruption-monitor.ts";
import { askPeerHashes } from "./peer-hashes.ts";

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

test("followers get time for a store that takes a minute to hash, until a stop", async () => {
  const clock = new SimulatedClock();
  const logger = recordingLogger();
  const asked = vi.fn((_target: Target) => new Promise<never>(() => {}));
  const hashKv = async () => {
    clock.stall(60_000);
    return { hashRevision: 9 };
  };
  const monitor = new CorruptionMonitor({
    id: 1n,
    member: { clock, logger, corruptionChecks: { periodicMs: 1_000 } },
    opened: { store: { hashKv } },
    consensus: { node: { isLeader: true } },
    askPeers: askPeerHashes({
      id: 1n,
      clusterId: 1n,
      timeoutMs: 7_000,
      logger,
      peerClient: { hashKv: asked },
      members: () => [{ id: 2n, peerUrls: ["u"], isLearner: false, name: "", clientUrls: [] }],
    }),
  } as unknown as CorruptionMonitorOptions);
  await clock.run(1_000);
  const [{ timeoutMs, signal }] = asked.mock.calls[0]!;
  expect([timeoutMs, signal?.aborted]).toEqual([247_000, false]);
  monitor.stop();
  expect(signal?.aborted).toBe(true);
});
