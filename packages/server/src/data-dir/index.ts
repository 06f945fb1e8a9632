export { engineOf } from "./data-dir.ts";
export { refuseAsSnapshot } from "./foreign-data.ts";
export { checkRestoreOptions, type RestoreOptions } from "./snapshot/restore-options.ts";
export { type RestoreReport, restoreSnapshot } from "./snapshot/restore-snapshot.ts";
export { StorageError } from "./storage-error.ts";
export { loadStoredEngine, readStoredEngine } from "./stores/stored-engine.ts";
