export { type BackupUrl, parseBackupUrl } from "./target/backup-url.js";
export { MemoryTarget } from "./target/memory-target.js";
export { openTarget } from "./target/open-target.js";
export type { ListedObject, ListOptions, S3Options, Target } from "./target/target.js";
export { TargetError } from "./target/target-error.js";
