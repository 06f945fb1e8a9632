import type { Clock, FileSystem } from "@kvorum/base";
import type { Metrics } from "../../shared/observe/metrics.js";
import { SnapStore, type SnapTimes } from "./snap-store.js";

/** A member's .snap files, with their write times recorded in histograms. */
export function timedSnapStore(
  {
    fs,
    clock,
    metrics,
  }: { readonly fs: FileSystem; readonly clock: Clock; readonly metrics: Metrics },
  directory: string,
): SnapStore {
  const { snapshotMarshal, snapshotSync, snapshotSave } = metrics.histograms;
  const saved = ({ encodeMs, syncMs }: SnapTimes) => {
    snapshotMarshal.observe(encodeMs / 1000);
    snapshotSync.observe(syncMs / 1000);
    snapshotSave.observe((encodeMs + syncMs) / 1000);
  };
  return new SnapStore({ fs, directory, timing: { clock, saved } });
}
