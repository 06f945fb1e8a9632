import type { Clock } from "@kvorum/base";
import type { RecordStore } from "./buffer/record-store.ts";
import type { LeaseAttachments } from "./lease/lease-attachments.ts";
import type { CheckpointOptions } from "./recovery/checkpoint/checkpointer.ts";
import type { RestoreOptions } from "./recovery/restore.ts";
import type { StoreCounters, StoreTimings } from "./store-state.ts";
import type { RecordSum } from "./txn/record-sum.ts";
import type { WatchSink } from "./types.ts";

/** What `Store.open` takes. */
export interface StoreOptions {
  readonly backend: RecordStore;
  readonly clock: Clock;
  readonly leases: LeaseAttachments;
  readonly watchSink?: WatchSink | undefined;
  readonly valueCacheBytes?: number;
  /** See `TxnLists`; absent: only the length of the response is bounded. */
  readonly txnListsBytesMax?: number | undefined;
  /** Records that a compaction deletes between two pauses. */
  readonly compactionBatchLimit?: number;
  readonly compactionSleepMs?: number;
  /** Whether each compaction computes its hash, which reads the whole store. Default: no. */
  readonly hashesCompactions?: boolean;
  /** Where a large store saves its index, so that a start needn't read all values. Optional. */
  readonly checkpoints?: CheckpointOptions | undefined;
  /** The counters of the store that this one replaces; new ones when absent. */
  readonly counters?: StoreCounters | undefined;
  /** Extended by each record that a write adds; a new one when absent. */
  readonly sum?: RecordSum | undefined;
  readonly timings?: StoreTimings | undefined;
  readonly log?: ((message: string, fields: Readonly<Record<string, unknown>>) => void) | undefined;
  /**
   * Told why a hash, a compaction or a checkpoint's scan has failed. These don't fail the store,
   * but the error may show corruption.
   */
  readonly onScanError?: ((error: unknown) => void) | undefined;
  readonly onGap?: RestoreOptions["onGap"];
  readonly signal?: RestoreOptions["signal"];
}
