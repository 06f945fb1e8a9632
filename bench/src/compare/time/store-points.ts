import type { Metrics } from "../../load/server-metrics.ts";
import type { Sample } from "../usage/sampler.ts";

/** A member's store at one time of a run. */
export interface StorePoint {
  /** Since the start of the measured time. */
  readonly atMs: number;
  /** The engine's files, without the WAL. */
  readonly sizeBytes: number;
  /** Revisions that were applied, but not yet committed by the engine; etcd does not tell. */
  readonly lagRevisions?: number | undefined;
  /** Whether a compaction began or worked since the point before. */
  readonly isCompacting: boolean;
}

/** What is kept of one reading of the metrics. */
export function storeReading(metrics: Metrics) {
  const committed = metrics("kvorum_engine_committed_revision");
  const current = metrics("etcd_debugging_mvcc_current_revision") ?? 0;
  return {
    sizeBytes: metrics("etcd_mvcc_db_total_size_in_bytes"),
    lagRevisions: committed === undefined ? undefined : Math.max(0, current - committed),
    // Only its growth matters. A compaction raises the revision, and each batch of it the count.
    compactionProgress:
      (metrics("etcd_debugging_mvcc_compact_revision") ?? 0) +
      (metrics("etcd_debugging_mvcc_db_compaction_pause_duration_milliseconds_count") ?? 0),
  };
}

/** Leaves out the warm-up, and the times at which the member did not respond. */
export function storePoints(
  samples: readonly Sample<ReturnType<typeof storeReading>>[],
  warmupMs: number,
): StorePoint[] {
  return samples
    .filter(({ value }) => value.sizeBytes !== undefined)
    .map(({ atMs, value }, i, all) => ({
      atMs: Math.round(atMs - warmupMs),
      sizeBytes: value.sizeBytes!,
      lagRevisions: value.lagRevisions,
      isCompacting: i > 0 && value.compactionProgress > all[i - 1]!.value.compactionProgress,
    }))
    .filter(({ atMs }) => atMs >= 0);
}
