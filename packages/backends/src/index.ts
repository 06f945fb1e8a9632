export { REPAIR_MEMBER, REPLACE_MEMBER } from "@kvorum/base";
export { loadZstd } from "./compression/load-zstd.js";
export { COMPRESSED_FORMAT_VERSION } from "./compression/value-encoding.js";
export { type DefinedEngine, defineEngine } from "./define/define-engine.js";
export type { EngineDefinition, Store } from "./define/definition.js";
export { ENGINE_NAMES, isEngineName, OPTIONAL_ENGINE_NAMES } from "./engine-names.js";
export { namesEio } from "./errors/backend-errors.js";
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
} from "./fast-paths.js";
export { SCAN_BATCH_BYTES_MAX, SCAN_BATCH_RECORDS_MAX } from "./limits.js";
export { checkedEngine, loadEngine } from "./load-engine.js";
export { MemoryDisk } from "./memory/disk.js";
export { createMemoryEngine, type MemoryEngineOptions } from "./memory/engine.js";
export { claimFile } from "./os/claim-file.js";
export { type DirectoryLock, lockDirectory } from "./os/directory-lock.js";
export { type FileLocks, fileLocks } from "./os/file-locks.js";
export { nativeError } from "./os/native-library.js";
export { reserveSpace } from "./os/reserve-space.js";
export type { ExpectedRecords, PackedRecords } from "./packed-formats.js";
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
} from "./port.js";
export { portOnly } from "./port-only.js";
export { openRemains } from "./remains/open-remains.js";
export { batchBytes, packedOf } from "./scan/packed-batch.js";
export { yieldToEvents } from "./scan/scan-batch.js";
export { redactorOf, shownBackend } from "./secret-settings.js";
