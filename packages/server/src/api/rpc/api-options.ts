import type { TransportLimits } from "@kvorum/grpc";
import type { ReplicationOptions } from "../../replication/replication-options.ts";
import type { ClientMemory } from "../../shared/admission/client-memory.ts";
import type { UsageLimitsOptions } from "./usage-limits/usage-limits.ts";

/** What a member admits with its memory. None of it concerns entries, which must always apply. */
export interface MemoryLimits {
  /** Items in all lists of one request. */
  readonly listItemsMax: number;
  /** Snapshot downloads at once, and as many hashes and lists of a lease's keys. */
  readonly largeJobsMax: number;
  /** Heap of users and roles above which they can't grow. */
  readonly authBytesMax: number;
}

/** The options of a member that it takes to serve clients. */
export interface ApiOptions extends ReplicationOptions {
  readonly txnOpsMax: number;
  /** The transport's bounds that differ from its defaults. */
  readonly transportLimits?: Partial<TransportLimits>;
  /** Absent: none. */
  readonly memoryLimits?: MemoryLimits;
  /** Shared with the listeners. Absent: no limit. */
  readonly clientMemory?: ClientMemory;
  /** --limits-file */
  readonly limitsFile?: UsageLimitsOptions["file"] | undefined;
  readonly watchProgressIntervalMs: number;

  readonly concurrentStreamsMax: number;
  readonly keepalive: {
    readonly minTimeMs: number;
    readonly intervalMs: number;
    readonly timeoutMs: number;
  };
}
