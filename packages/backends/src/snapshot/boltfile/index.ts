/** etcd's db file (bbolt pages) as a format: read, checked and bulk-written as streams. */
export type { BoltSource, WriteBoltOptions } from "./build-pages.ts";
export { ChunkMemory } from "./chunk-memory.ts";
export { type FileHash, hashKvOfFile } from "./hash-kv.ts";
export type { BoundedBucket, RecordSizeClass } from "./page-bound.ts";
export { readFully } from "./page-reader.ts";
export { type BoltFile, type ReadBoltOptions, readBoltFile } from "./read.ts";
export { type SnapshotStatus, snapshotStatus } from "./snapshot-status.ts";
export {
  SNAPSHOT_HASH_BYTES,
  snapshotFileStream,
  snapshotStream,
  snapshotStreamWithin,
} from "./snapshot-stream.ts";
export {
  type VerifiedSnapshot,
  type VerifySnapshotOptions,
  verifySnapshotFile,
} from "./verify-snapshot.ts";
export { type BoltStream, writeBoltFileTo } from "./write.ts";
