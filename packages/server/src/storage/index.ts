export { engineOf } from "./data-dir.js";
export {
  type DefragmentDataDirOptions,
  defragmentDataDir,
  type OpenedToDefragment,
} from "./defragment-data-dir.js";
export { refuseAsSnapshot } from "./foreign-data.js";
export {
  checkRestoreOptions,
  type NewCluster,
  type RestoreOptions,
} from "./snapshot/restore-options.js";
export { type RestoreReport, restoreSnapshot } from "./snapshot/restore-snapshot.js";
export type { StoppedStoreLocation } from "./stopped-store.js";
export { StorageError, type StorageErrorCode, type StorageErrorDetails } from "./storage-error.js";
export { loadStoredEngine, readStoredEngine } from "./stored-engine.js";
export type { CreateWalOptions, OpenWalOptions, WalOptions } from "./wal/open-log.js";
export { type OpenedWal, Wal } from "./wal/wal.js";
