export { REPAIR_MEMBER, REPLACE_MEMBER } from "@kvorum/base";
export { type DefinedEngine, defineEngine } from "./define/define-engine.ts";
export type { EngineDefinition, Store } from "./define/definition.ts";
export {
  ENGINE_NAMES,
  engineOfFiles,
  isEngineName,
  OPTIONAL_ENGINE_NAMES,
} from "./engines/engine-names.ts";
export { checkedEngine, loadEngine } from "./engines/load-engine.ts";
export { MemoryDisk } from "./engines/memory/disk.ts";
export { createMemoryEngine, type MemoryEngineOptions } from "./engines/memory/engine.ts";
export { redactorOf, shownBackend } from "./engines/secret-settings.ts";
export type {
  CommitInParts,
  CompressedOp,
  FastBackend,
  FastBatch,
  FastEngine,
  FastView,
  FillingStore,
  Remains,
  Remnant,
} from "./port/fast-paths.ts";
export type { ExpectedRecords, PackedRecords } from "./port/packed-formats.ts";
export {
  type Backend,
  BackendError,
  type BackendErrorCode,
  type BackendStat,
  BUCKETS,
  type Bucket,
  type Capabilities,
  COMMIT_OPS_MAX,
  type DefragmentProgress,
  type Engine,
  type EngineCounters,
  type Op,
  type OpenOptions,
  type ScanBatch,
  type ScanRange,
  type View,
} from "./port/port.ts";
export { portOnly } from "./port/port-only.ts";
export { loadZstd } from "./shared/compression/load-zstd.ts";
export { COMPRESSED_FORMAT_VERSION } from "./shared/compression/value-encoding.ts";
export { namesEio } from "./shared/errors/backend-errors.ts";
export { SCAN_BATCH_BYTES_MAX, SCAN_BATCH_RECORDS_MAX } from "./shared/limits.ts";
export { type DirectoryLock, lockDirectory } from "./shared/os/directory-lock.ts";
export { claimFile, type FileLocks, fileLocks } from "./shared/os/file-locks.ts";
export { nativeError } from "./shared/os/native-library.ts";
export { reserveSpace } from "./shared/os/reserve-space.ts";
export { openRemains } from "./shared/remains/open-remains.ts";
export { batchBytes, packedOf } from "./shared/scan/packed-batch.ts";
export { yieldToEvents } from "./shared/scan/scan-batch.ts";
export { parseSize } from "./shared/settings/read-settings.ts";
