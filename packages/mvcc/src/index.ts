export { BufferedBackend } from "./buffer/buffered-backend.ts";
export type { EngineMeter } from "./buffer/buffered-backend-options.ts";
export type { BufferedStore } from "./buffer/buffered-store.ts";
export { checkStore, verifiedView } from "./check/digest-check.ts";
export { checkedView } from "./check/size-check.ts";
export type { Compaction } from "./compaction/compactor.ts";
export type { HashCaller, Hashes, RevisionHash } from "./compaction/hasher.ts";
export { isLoss, MvccError } from "./error.ts";
export type { KeyVersion } from "./events/key-versions.ts";
export type { KeyRange } from "./key-index/packed/key-tree.ts";
export { LeaseTime } from "./lease/lease-time.ts";
export {
  type LeaseStatus,
  Lessor,
  type LessorCounters,
  type RenewCallback,
} from "./lease/lessor.ts";
export { limits as mvccLimits } from "./limits.ts";
export type { GatheredRead } from "./read/gathered-reads.ts";
export type { RangeChunk } from "./read/range-stream.ts";
export type { LatestRecord } from "./read/read-latest.ts";
export type { RangeReader } from "./read/time-slices.ts";
export { encodeKeyValue, KeyValueReader } from "./record/key-value.ts";
export {
  decodeMetaRevision,
  encodeRevisionKey,
  isTombstoneKey,
  REVISION_KEY_BYTES,
  revisionKeyMain,
  revisionKeySub,
  TOMBSTONE_KEY_BYTES,
} from "./record/revision-key.ts";
export { Slab } from "./record/slab.ts";
export { decodeStored, requireBytes, storedNumber } from "./record/stored-value.ts";
export { ArrivingIndex } from "./recovery/checkpoint/arriving-index.ts";
export { INDEX_ENDING, TOMBSTONES_ENDING } from "./recovery/checkpoint/checkpoint-location.ts";
export type { CheckpointOptions } from "./recovery/checkpoint/checkpointer.ts";
export {
  checkpointedSizes,
  FINISHED_COMPACT_KEY,
  SCHEDULED_COMPACT_KEY,
} from "./recovery/restore.ts";
export { scrubStore } from "./recovery/scrub-store.ts";
export { Store } from "./store.ts";
export type { StoreOptions } from "./store-options.ts";
export type { StoreCounters, StoreTimings } from "./store-state.ts";
export { RecordSum } from "./txn/record-sum.ts";
export type { SlicedWrite } from "./txn/sliced-write.ts";
export type { PastEvents, Revision, WatchSink } from "./types.ts";
export type { PrefixCount, PrefixCounts } from "./usage/prefix-counts.ts";
export { type Interval, IntervalTree } from "./watch/interval-tree.ts";
export { watchLimits } from "./watch/limits.ts";
export type { ResponsePiece, WatchOutput } from "./watch/output.ts";
export { WatchHub } from "./watch/watch-hub.ts";
export { type WatchAccount, WatchStream } from "./watch/watch-stream.ts";
