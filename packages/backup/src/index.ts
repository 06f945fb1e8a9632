export { Archive, type ArchiveOptions } from "./archive.ts";
export { BackupError } from "./backup-error.ts";
export type { AppliedState, ApplyRules, Manifest } from "./format/headers.ts";
export { readKeyFile } from "./format/key.ts";
export type { BaseId } from "./format/names.ts";
export { type ClusterIdentity, isRestore, type Restore } from "./format/owner-record.ts";
export { backupLimits } from "./limits.ts";
export { type Owner, ownerText, readOwner, readTips } from "./owner/owner.ts";
export { restoreText } from "./owner/restore-text.ts";
export { endOfOpening, type TakeOver, takeOver } from "./owner/take-over.ts";
export {
  type Listing,
  listArchive,
  readCatalog,
  type WindowSummary,
} from "./read/catalog.ts";
export { type ClockStep, clockStepText } from "./read/clock-steps.ts";
export {
  type Forecast,
  findNewest,
  forecastRestore,
  holdsCluster,
  type Newest,
} from "./read/find-newest.ts";
export { logSteps } from "./read/log-steps.ts";
export { proposalFrom } from "./read/read-objects.ts";
export { type Progress, Replay } from "./read/replay.ts";
export type { EntryEffect, OpenReplica, Replica } from "./read/replica.ts";
export { timeText } from "./read/resolve-time.ts";
export { type Restored, type RestorePoint, restore } from "./read/restore.ts";
export { type VerifyReport, verifyArchive } from "./read/verify.ts";
export { parseBackupUrl } from "./target/backup-url.ts";
export { MemoryTarget } from "./target/memory-target.ts";
export { openTarget } from "./target/open-target.ts";
export type { S3Options, Target } from "./target/target.ts";
export { Archiver } from "./write/archiver.ts";
export type { ProvenEnd } from "./write/locate.ts";
export type { BackupSource, BaseStream } from "./write/source.ts";
export type { BackupPeers, BackupStanding } from "./write/stand-in.ts";
