export { BufferedBackend } from "./buffer/buffered-backend.js";
export type { EngineMeter } from "./buffer/buffered-backend-options.js";
export type { BufferedStore } from "./buffer/buffered-store.js";
export { checkStore, verifiedView } from "./check/digest-check.js";
export { checkedView } from "./check/size-check.js";
export type { Compaction } from "./compaction/compactor.js";
export type { HashCaller, Hashes, RevisionHash } from "./compaction/hasher.js";
export { isLoss, MvccError } from "./error.js";
export type { KeyVersion } from "./events/key-versions.js";
export type { KeyRange } from "./key-index/packed/key-tree.js";
export { LeaseTime } from "./lease/lease-time.js";
export {
  type LeaseStatus,
  Lessor,
  type LessorCounters,
  type RenewCallback,
} from "./lease/lessor.js";
export { limits as mvccLimits } from "./limits.js";
export type { GatheredRead } from "./read/gathered-reads.js";
export type { RangeChunk } from "./read/range-stream.js";
export type { LatestRecord } from "./read/read-latest.js";
export type { RangeReader } from "./read/time-slices.js";
export { encodeKeyValue, KeyValueReader } from "./record/key-value.js";
export {
  decodeMetaRevision,
  encodeRevisionKey,
  isTombstoneKey,
  REVISION_KEY_BYTES,
  revisionKeyMain,
  revisionKeySub,
  TOMBSTONE_KEY_BYTES,
} from "./record/revision-key.js";
export { Slab } from "./record/slab.js";
export { decodeStored, requireBytes, storedNumber } from "./record/stored-value.js";
export { ArrivingIndex } from "./recovery/checkpoint/arriving-index.js";
export { INDEX_ENDING, TOMBSTONES_ENDING } from "./recovery/checkpoint/checkpoint-location.js";
export type { CheckpointOptions } from "./recovery/checkpoint/checkpointer.js";
export {
  checkpointedSizes,
  FINISHED_COMPACT_KEY,
  SCHEDULED_COMPACT_KEY,
} from "./recovery/restore.js";
export { scrubStore } from "./recovery/scrub-store.js";
export { Store } from "./store.js";
export type { StoreOptions } from "./store-options.js";
export type { StoreCounters, StoreTimings } from "./store-state.js";
export { RecordSum } from "./txn/record-sum.js";
export type { SlicedWrite } from "./txn/sliced-write.js";
export type { PastEvents, Revision, WatchSink } from "./types.js";
export { type Interval, IntervalTree } from "./watch/interval-tree.js";
export type { ResponsePiece, WatchOutput } from "./watch/output.js";
export { WatchHub } from "./watch/watch-hub.js";
export { WatchStream } from "./watch/watch-stream.js";
