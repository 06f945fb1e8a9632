export { engineOf } from "./data-dir.js";
export { refuseAsSnapshot } from "./foreign-data.js";
export { checkRestoreOptions, type RestoreOptions } from "./snapshot/restore-options.js";
export { type RestoreReport, restoreSnapshot } from "./snapshot/restore-snapshot.js";
export { StorageError } from "./storage-error.js";
export { loadStoredEngine, readStoredEngine } from "./stored-engine.js";
