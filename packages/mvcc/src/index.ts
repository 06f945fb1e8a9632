export { BufferedBackend } from "./buffered-backend.js";
export type { BufferedBackendOptions, CommitPut } from "./buffered-backend-options.js";
export type { BufferedStore } from "./buffered-store.js";
export { checkedView } from "./checked-view.js";
export { ArrivingIndex } from "./checkpoint/arriving-index.js";
export { INDEX_ENDING, TOMBSTONES_ENDING } from "./checkpoint/checkpoint-place.js";
export type { CheckpointOptions } from "./checkpoint/checkpointer.js";
export type { Compaction } from "./compactor.js";
export { isLoss, MvccError, type MvccErrorCode } from "./error.js";
export type { GatheredRead } from "./gathered-reads.js";
export type { HashCaller, Hashes, RevisionHash } from "./hasher.js";
export type { DueCheckpoint } from "./lease/checkpoint-schedule.js";
export type { LeaseAttachments } from "./lease/lease-attachments.js";
export { LeaseTime } from "./lease/lease-time.js";
export {
  type LeaseStatus,
  Lessor,
  type LessorCounters,
  type LessorOptions,
  type RenewCallback,
  type RenewRefusal,
} from "./lease/lessor.js";
export { limits as mvccLimits } from "./limits.js";
export type { RangeChunk } from "./range-stream.js";
export type { LatestRecord } from "./read-latest.js";
export type { RecordTotal } from "./record-sizes.js";
export type { RecordStore } from "./record-store.js";
export { RecordSizes, type RemovedSizes, type SizeClass } from "./released/record-sizes.js";
export { checkpointedSizes } from "./restore.js";
export { encodeRevisionKey, TOMBSTONE_KEY_BYTES } from "./revision-key.js";
export { Slab } from "./slab.js";
export { Store, type StoreStat } from "./store.js";
export type { StoreOptions } from "./store-options.js";
export type { StoreCounters, StoreTimings } from "./store-state.js";
export type { RangeReader } from "./stretches.js";
export type {
  History,
  Revision,
  RevisionEvents,
  StoreEvent,
  WatchSink,
  WatchSource,
} from "./types.js";
export { type Interval, IntervalTree } from "./watch/interval-tree.js";
export type { ResponsePiece, WatchCounters, WatchOutput } from "./watch/output.js";
export { WatchHub, type WatchHubOptions } from "./watch/watch-hub.js";
export { WatchStream, type WatchStreamOptions } from "./watch/watch-stream.js";
