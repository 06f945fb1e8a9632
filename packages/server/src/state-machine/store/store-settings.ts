import type { Clock, FileSystem } from "@kvorum/base";
import type { CheckpointOptions } from "@kvorum/mvcc";
import type { Logger } from "../../shared/observe/logger.ts";
import type { Metrics } from "../../shared/observe/metrics.ts";
import type { RaftTiming } from "../../shared/timing.ts";
import type { TokenSpec } from "../auth/tokens/token-spec.ts";

/** The options of a member that concern its store. Times are in milliseconds, sizes in bytes. */
export interface StoreSettings extends RaftTiming {
  readonly commitIntervalMs: number;
  /** How long a commit may linger while a few writes keep arriving; absent: one interval. */
  readonly commitDelayMsMax?: number;
  readonly commitOpsMax: number;
  /** Buffered bytes above which the store applies backpressure; absent: the store's default. */
  readonly bufferedBytesPressure?: number;
  readonly valueCacheBytes: number;
  /** Memory budget for the ranges of one transaction; absent: only its response is bounded. */
  readonly txnListsBytesMax?: number;
  readonly compactionBatchKeys: number;
  readonly compactionSleepMs: number;
  /** When the store's index is checkpointed; absent: the store's defaults. */
  readonly indexCheckpoints?: Pick<
    CheckpointOptions,
    "sinceBytesMin" | "stopSinceBytesMin" | "checkIntervalMs"
  >;
  /** Comparisons of the members' data; absent: none. */
  readonly corruptionChecks?: CorruptionChecks;
  /** Feature LeaseCheckpoint; absent: the remaining time of leases is never checkpointed. */
  readonly leaseCheckpoints?: {
    readonly intervalMs: number;
    /** Feature LeaseCheckpointPersist: before cluster version 3.6, too. */
    readonly persist: boolean;
  };
  /** Absent: etcd's defaults. Whether authentication is on is recorded in the store. */
  readonly auth?: {
    /** --auth-token, --auth-token-ttl */
    readonly tokens: TokenSpec;
    readonly bcryptCost: number;
    /**
     * --client-cert-auth: a caller without a token is identified by its certificate's common name.
     */
    readonly takesCommonNames: boolean;
  };

  readonly metrics: Pick<Metrics, "histograms">;
  readonly clock: Clock;
  readonly fs: FileSystem;
  readonly logger: Logger;
  /** The node can't go on: the WAL or the engine failed. Called once; the host ends the process. */
  readonly onFault: (error: unknown) => void;
  /** Aborts the long steps of opening the member. Ignored once it is open. */
  readonly signal?: AbortSignal | undefined;
}

export interface CorruptionChecks {
  /** Feature InitialCorruptCheck: before serving. */
  readonly initial: boolean;
  /** --corrupt-check-time; 0: never. */
  readonly periodicMs: number;
  /** --compact-hash-check-time; undefined: never. */
  readonly compactHashMs: number | undefined;
}
