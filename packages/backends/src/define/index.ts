export { REPAIR_MEMBER, REPLACE_MEMBER } from "@kvorum/base";
export { loadEngine } from "../load-engine.js";
export { nativeError } from "../os/native-library.js";
export { type ReclaimOptions, reclaimFile } from "../os/reclaim-file.js";
export {
  type Backend,
  BackendError,
  type BackendErrorCode,
  type BackendStat,
  BUCKETS,
  type Bucket,
  type Capabilities,
  COMMIT_OPS_MAX,
  type CommitHints,
  type DefragmentProgress,
  type Engine,
  type Op,
  type OpenOptions,
  type ScanBatch,
  type ScanRange,
  type View,
} from "../port.js";
export type { SettingsDeclaration, SettingValues } from "../settings/read-settings.js";
export { type DefinedEngine, defineEngine } from "./define-engine.js";
export type {
  CompactionRequest,
  EngineDefinition,
  Scannable,
  Store,
  StoredEntry,
  StoredMoment,
  StoredRange,
  StoreOptions,
} from "./definition.js";
