import type { EngineMeter } from "@kvorum/mvcc";
import type { ServerHistograms } from "../../shared/observe/server-histograms.js";

export function engineMeter(histograms: ServerHistograms): EngineMeter {
  return {
    committed({ durationMs, ops, bytes }) {
      histograms.backendCommit.observe(durationMs / 1000);
      histograms.engineCommitOps.observe(ops);
      histograms.engineCommitBytes.observe(bytes);
    },
    got: (durationMs) => histograms.engineGet.observe(durationMs / 1000),
    scanned: (durationMs) => histograms.engineScan.observe(durationMs / 1000),
  };
}
