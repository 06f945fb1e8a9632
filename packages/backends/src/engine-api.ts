export { REPAIR_MEMBER, REPLACE_MEMBER } from "@kvorum/base";
export { type DefinedEngine, defineEngine } from "./define/define-engine.ts";
export type {
  CompactionRequest,
  EngineDefinition,
  Scannable,
  Store,
  StoredEntry,
  StoredMoment,
  StoredRange,
  StoreOptions,
} from "./define/definition.ts";
export { loadEngine } from "./engines/load-engine.ts";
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
  type EngineCounters,
  type Op,
  type OpenOptions,
  type ScanBatch,
  type ScanRange,
  type View,
} from "./port/port.ts";
export { nativeError } from "./shared/os/native-library.ts";
export { type ReclaimOptions, reclaimFile } from "./shared/os/reclaim-file.ts";
export type { SettingsDeclaration, SettingValues } from "./shared/settings/read-settings.ts";
