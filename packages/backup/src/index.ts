export { Archive, type ArchiveOptions } from "./archive.js";
export { BackupError } from "./backup-error.js";
export type { AppliedState, ApplyRules, Manifest } from "./format/headers.js";
export { readKeyFile } from "./format/key.js";
export type { BaseId } from "./format/names.js";
export {
  type Listing,
  listArchive,
  readCatalog,
  type WindowSummary,
} from "./read/catalog.js";
export { type ClockStep, clockStepText } from "./read/clock-steps.js";
export { proposalFrom } from "./read/read-objects.js";
export { type Progress, Replay } from "./read/replay.js";
export type { EntryEffect, OpenReplica, Replica } from "./read/replica.js";
export { timeText } from "./read/resolve-time.js";
export { type Restored, type RestorePoint, restore } from "./read/restore.js";
export { type VerifyReport, verifyArchive } from "./read/verify.js";
export { parseBackupUrl } from "./target/backup-url.js";
export { MemoryTarget } from "./target/memory-target.js";
export { openTarget } from "./target/open-target.js";
export type { S3Options, Target } from "./target/target.js";
export { Archiver } from "./write/archiver.js";
export type { BackupSource, BaseStream } from "./write/source.js";
export type { BackupPeers, BackupStanding } from "./write/stand-in.js";
