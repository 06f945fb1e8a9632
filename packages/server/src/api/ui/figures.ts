import type { BackupResponse, DefragmentProgress, IntegrityResponse } from "@kvorum/ui/host-api";

/** A histogram as Prometheus writes it, the series of all labels added up. */
export interface Distribution {
  readonly count: number;
  readonly sumSeconds: number;
  /** Upper bound in seconds -> how many were at most that long; Infinity is the last. */
  readonly buckets: ReadonlyMap<number, number>;
}

/** What the console shows of a member's metrics; null: it has no such line. */
export interface Figures {
  readonly engine: string | null;
  readonly isDefragmenting: boolean | null;
  readonly defragmentation: DefragmentProgress | null;
  readonly backup: BackupResponse | null;
  readonly integrity: IntegrityResponse;
  readonly quotaBytes: number | null;
  readonly memoryBytes: number | null;
  readonly sizeBytes: number | null;
  /** The part of its status that the metrics have; null if they don't say which member it is. */
  readonly status: MetricsStatus | null;
  /** Counters since the member's start. */
  readonly puts: number;
  readonly deletes: number;
  readonly ranges: number;
  readonly txns: number;
  readonly requests: Distribution | null;
  readonly logSyncs: Distribution | null;
  readonly commits: Distribution | null;
}

export interface MetricsStatus {
  readonly memberId: bigint;
  readonly version: string;
  readonly isLeader: boolean;
  readonly sizeInUseBytes: number;
  readonly revision: number;
  readonly committedIndex: number;
  readonly appliedIndex: number;
}

const REQUESTS = "etcd_server_request_duration_seconds";
const LOG_SYNCS = "etcd_disk_wal_fsync_duration_seconds";
const COMMITS = "etcd_disk_backend_commit_duration_seconds";

/** Reads the metrics of Kvorum or of etcd. */
export function readFigures(exposition: string): Figures {
  const values = new Map<string, number>();
  const histograms = new Map([REQUESTS, LOG_SYNCS, COMMITS].map((name) => [name, new Series()]));
  const labelsByName = new Map<string, string>();
  let engine: string | null = null;
  let backupError: string | null = null;
  for (const line of exposition.split("\n")) {
    const match = /^(\w+)(?:\{(.*)\})? (\S+)/s.exec(line);
    if (match === null) continue;
    const [, name = "", labels = "", text] = match;
    const value = Number(text);
    const [, family = "", part = ""] = /^(.*_seconds)_(bucket|sum|count)$/.exec(name) ?? [];
    histograms.get(family)?.add(part, labels, value);
    if (name === "kvorum_engine_info") engine = labelOf(labels, "engine");
    if (name === "kvorum_backup_last_error_info") backupError = labelOf(labels, "error");
    // Go's etcd has one engine.
    if (name === "etcd_server_go_version" && labels.includes('="go')) engine = "bbolt";
    if (labels === "") values.set(name, value);
    else labelsByName.set(name, labels);
  }
  const gauge = (name: string) => values.get(name) ?? null;
  const totalBytes = gauge("kvorum_defrag_total_bytes");
  const defragmentations = gauge("etcd_disk_defrag_inflight");
  const backupActive = gauge("kvorum_backup_active");
  return {
    engine,
    isDefragmenting: defragmentations === null ? null : defragmentations > 0,
    // With a total of zero there is no progress to report.
    defragmentation: totalBytes
      ? { doneBytes: gauge("kvorum_defrag_done_bytes") ?? 0, totalBytes }
      : null,
    backup:
      backupActive === null
        ? null
        : {
            isActive: backupActive === 1,
            lagSeconds: gauge("kvorum_backup_lag_seconds"),
            revision: gauge("kvorum_backup_revision") || null,
            lastError: backupError,
          },
    integrity: integrityOf(labelsByName, gauge("kvorum_last_repair_timestamp_seconds")),
    quotaBytes: gauge("etcd_server_quota_backend_bytes"),
    memoryBytes: gauge("process_resident_memory_bytes"),
    sizeBytes: gauge("etcd_mvcc_db_total_size_in_bytes"),
    status: statusIn(labelsByName, values),
    puts: gauge("etcd_mvcc_put_total") ?? 0,
    deletes: gauge("etcd_mvcc_delete_total") ?? 0,
    ranges: gauge("etcd_mvcc_range_total") ?? 0,
    txns: gauge("etcd_mvcc_txn_total") ?? 0,
    requests: histograms.get(REQUESTS)!.sum(),
    logSyncs: histograms.get(LOG_SYNCS)!.sum(),
    commits: histograms.get(COMMITS)!.sum(),
  };
}

function statusIn(
  labelsByName: ReadonlyMap<string, string>,
  values: ReadonlyMap<string, number>,
): MetricsStatus | null {
  const label = (name: string) => labelOf(labelsByName.get(`etcd_${name}`) ?? "", name) ?? "";
  const id = label("server_id");
  if (!/^[0-9a-f]+$/.test(id)) return null;
  return {
    memberId: BigInt(`0x${id}`),
    version: label("server_version"),
    isLeader: values.get("etcd_server_is_leader") === 1,
    sizeInUseBytes: values.get("etcd_mvcc_db_total_size_in_use_in_bytes") ?? 0,
    revision: values.get("etcd_debugging_mvcc_current_revision") ?? 0,
    committedIndex: values.get("etcd_server_proposals_committed_total") ?? 0,
    appliedIndex: values.get("etcd_server_proposals_applied_total") ?? 0,
  };
}

function integrityOf(
  labelsByName: ReadonlyMap<string, string>,
  lastRepairSeconds: number | null,
): IntegrityResponse {
  const label = (metric: string, name: string) => labelOf(labelsByName.get(metric) ?? "", name);
  const timeMs = (lastRepairSeconds ?? Number.NaN) * 1000;
  return {
    corruption: label("kvorum_store_corruption_info", "error"),
    repairing: label("kvorum_repair_in_progress", "reason"),
    lastRepair: Number.isNaN(new Date(timeMs).getTime())
      ? null
      : {
          timeMs,
          reason: label("kvorum_last_repair_info", "reason") ?? "",
          source: label("kvorum_last_repair_info", "source") ?? "",
        },
  };
}

function labelOf(labels: string, name: string): string | null {
  const [, value] = new RegExp(`(?:^|,)${name}="((?:[^"\\\\]|\\\\.)*)"`).exec(labels) ?? [];
  // Prometheus labels have three escapes: \n, \" and \\. Other control characters are raw.
  return value?.replace(/\\(.)/g, (_, escaped) => (escaped === "n" ? "\n" : escaped)) ?? null;
}

/** Adds up the lines of one histogram. */
class Series {
  readonly #buckets = new Map<number, number>();
  #count = 0;
  #sumSeconds = 0;
  #isThere = false;

  add(part: string, labels: string, value: number): void {
    this.#isThere = true;
    if (part === "count") this.#count += value;
    else if (part === "sum") this.#sumSeconds += value;
    else {
      const text = labelOf(labels, "le");
      const bound = text === "+Inf" ? Number.POSITIVE_INFINITY : Number(text);
      this.#buckets.set(bound, (this.#buckets.get(bound) ?? 0) + value);
    }
  }

  sum(): Distribution | null {
    if (!this.#isThere) return null;
    return { count: this.#count, sumSeconds: this.#sumSeconds, buckets: this.#buckets };
  }
}
