export { REPAIR_MEMBER, REPLACE_MEMBER } from "@kvorum/base";
export { type DefinedEngine, defineEngine } from "./define/define-engine.js";
export type { EngineDefinition, Store } from "./define/definition.js";
export {
  ENGINE_NAMES,
  engineOfFiles,
  isEngineName,
  OPTIONAL_ENGINE_NAMES,
} from "./engines/engine-names.js";
export { checkedEngine, loadEngine } from "./engines/load-engine.js";
export { MemoryDisk } from "./engines/memory/disk.js";
export { createMemoryEngine, type MemoryEngineOptions } from "./engines/memory/engine.js";
export { redactorOf, shownBackend } from "./engines/secret-settings.js";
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
} from "./port/fast-paths.js";
export type { ExpectedRecords, PackedRecords } from "./port/packed-formats.js";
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
  type Op,
  type OpenOptions,
  type ScanBatch,
  type ScanRange,
  type View,
} from "./port/port.js";
export { portOnly } from "./port/port-only.js";
export { loadZstd } from "./shared/compression/load-zstd.js";
export { COMPRESSED_FORMAT_VERSION } from "./shared/compression/value-encoding.js";
export { namesEio } from "./shared/errors/backend-errors.js";
export { SCAN_BATCH_BYTES_MAX, SCAN_BATCH_RECORDS_MAX } from "./shared/limits.js";
export { type DirectoryLock, lockDirectory } from "./shared/os/directory-lock.js";
export { claimFile, type FileLocks, fileLocks } from "./shared/os/file-locks.js";
export { nativeError } from "./shared/os/native-library.js";
export { reserveSpace } from "./shared/os/reserve-space.js";
export { openRemains } from "./shared/remains/open-remains.js";
export { batchBytes, packedOf } from "./shared/scan/packed-batch.js";
export { yieldToEvents } from "./shared/scan/scan-batch.js";
