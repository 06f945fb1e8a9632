import { createPrng } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { createMetrics } from "../../shared/observe/metrics.ts";
import { Phase } from "../../shared/observe/phase.ts";
import { recordingLogger } from "../../shared/observe/testing/recording-logger.ts";
import type { MemberOptions } from "../member-options.ts";

/** Those of a sole member, as far as opening it reads them. */
export function bootOptions(
  given: Pick<MemberOptions, "fs" | "dataDir" | "engine"> & Partial<MemberOptions>,
): MemberOptions {
  const options: Partial<MemberOptions> = {
    name: "default",
    walDir: undefined,
    clock: nodeClock,
    initialCluster: () => new Map([["default", ["http://127.0.0.1:1"]]]),
    initialClusterToken: "t",
    initialClusterState: "new",
    unsafeNoSync: false,
    commitIntervalMs: 1,
    commitOpsMax: 1_000,
    valueCacheBytes: 10_000,
    compactionBatchKeys: 100,
    compactionSleepMs: 1,
    electionTimeoutMs: 1_000,
    heartbeatIntervalMs: 100,
    prng: createPrng(1),
    logger: recordingLogger(),
    phase: new Phase({ clock: nodeClock, logger: given.logger ?? recordingLogger() }),
    metrics: createMetrics({
      services: [],
      extensive: false,
      clock: nodeClock,
      featureGates: {} as never,
      stats: () => ({}),
      facts: () => ({
        serverVersion: "",
        runtimeVersion: "",
        engine: "memory",
        memberId: undefined,
        clusterVersion: undefined,
      }),
    }),
    onFault: (error) => {
      throw error;
    },
    ...given,
  };
  return options as MemberOptions;
}
