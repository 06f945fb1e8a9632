import { Archive, type Archiver, openTarget, type Restore, readKeyFile } from "@kvorum/backup";
import { goDuration, messageOf } from "@kvorum/base";
import { nodeClock, nodeFileSystem } from "@kvorum/base/node";
import type { MemberOptions } from "../../boot/member-options.ts";
import type { BackupConfig } from "../../shared/config/backup-config.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import type { MetricFamily, MetricType } from "../../shared/observe/metric-family.ts";
import { StartError } from "../../shared/start-error.ts";
import type { RepairSource } from "../repair/sources/source.ts";
import { archiveSource } from "./archive-source.ts";
import { ArchiveWatch } from "./archive-watch.ts";
import { MemberBackup } from "./member-backup.ts";
import type { BackedUpMember } from "./member-source.ts";

/** Continuous backup of a node. */
export interface NodeBackup {
  readonly families: readonly MetricFamily[];
  /** The archive, from which the member can repair its store at startup. */
  readonly repairSource: RepairSource;
  /** For a member that has no data. */
  readonly founding: Pick<MemberOptions, "watchBackup" | "restoresFromBackup">;
  /** Call before the member applies its first entry. The backup then stops with the member. */
  attach(member: BackedUpMember): void;
}

/**
 * Checks the backup URL, and reads the key and CA files. It doesn't contact the target, so a
 * member that has data can start while that is down.
 * @throws StartError
 */
export async function openBackup(config: BackupConfig, logger: Logger): Promise<NodeBackup> {
  const { keyFile } = config;
  const refuse = (cause: unknown): never => {
    throw new StartError("failed to set up the backup", messageOf(cause), { cause });
  };
  const key = keyFile ? await readKeyFile(nodeFileSystem, keyFile).catch(refuse) : undefined;
  const target = await openTarget(config.url, config.s3).catch(refuse);
  const archive = new Archive({ target, key, clock: nodeClock });
  logger.info("continuous backup is on", { url: target.url, encrypted: key !== undefined });
  const onRetry = ({ message }: Error, delayMs: number): void =>
    logger.warn("failed to read the backup", {
      error: message,
      "retry-after": goDuration(delayMs),
    });
  const retrying = new Archive({ target, key, clock: nodeClock, onRetry });
  let running: MemberBackup | undefined;
  return {
    families: backupFamilies(
      () => running?.archiver,
      () => running?.restore,
    ),
    repairSource: archiveSource(retrying),
    founding: {
      watchBackup: (options, place) =>
        new ArchiveWatch({ looked: archive, restored: retrying }, options, place),
      restoresFromBackup: config.restores,
    },
    attach: (member) =>
      member.observe((parts, link) => {
        running = new MemberBackup({ ...config, archive, member, parts, link });
        const { observer } = running;
        return { ...observer, stop: () => observer.stop().finally(() => target.close()) };
      }),
  };
}

/** What the metrics read from an `Archiver`. */
interface ArchiverState extends Pick<Archiver, "lagMs" | "isLagKnown" | "isActive"> {
  readonly status: Pick<
    Archiver["status"],
    "revision" | "baseTimeMs" | "uploadedBytes" | "errors" | "gaps" | "lastError"
  >;
  readonly ownership: Pick<Archiver["ownership"], "role">;
}

/** Undefined leaves the metric without a sample. */
type Reading = (of: ArchiverState, restore: Restore | undefined) => number | undefined;
type Row = readonly [name: string, MetricType, help: string, Reading];

// biome-ignore format: a table reads best as rows.
const ROWS: readonly Row[] = [
  ["kvorum_backup_lag_seconds", "gauge", "Age of the oldest entry that is not known to be backed up; absent after a start, until the backup is seen to have caught up.", (of) => of.isLagKnown ? of.lagMs / 1000 : undefined],
  ["kvorum_backup_active", "gauge", "1 on the member that uploads the backup, 0 on the others.", (of) => Number(of.isActive)],
  ["kvorum_backup_revision", "gauge", "Newest revision in the backup; 0 while unknown.", (of) => of.status.revision],
  ["kvorum_backup_last_base_timestamp_seconds", "gauge", "Unix time at which the newest base was taken; 0 while unknown.", (of) => of.status.baseTimeMs / 1000],
  ["kvorum_backup_uploaded_bytes_total", "counter", "Bytes that this member has uploaded to the backup.", (of) => of.status.uploadedBytes],
  ["kvorum_backup_errors_total", "counter", "Failed attempts to read or write the backup.", (of) => of.status.errors],
  ["kvorum_backup_gaps_total", "counter", "Gaps in the backup. Revisions in a gap may not be restorable.", (of) => of.status.gaps],
  ["kvorum_backup_owner", "gauge", "1 if this cluster owns the archive, 0 if another does; absent while unknown.", ({ ownership: { role } }) => role && role.kind !== "unowned" ? Number(role.kind === "owner") : undefined],
  ["kvorum_backup_restore_timestamp_seconds", "gauge", "Unix time at which --restore-from-backup began this cluster; absent for any other.", (_, restore) => restore && restore.timeMs / 1000],
  ["kvorum_backup_restored_revision", "gauge", "The revision that it restored.", (_, restore) => restore?.revision],
  ["kvorum_backup_restored_state_timestamp_seconds", "gauge", "Unix time at which the former cluster had that revision; 0 if unknown.", (_, restore) => restore && (restore.stateTimeMs ?? 0) / 1000],
];

/** The backup's metrics. They have no samples until `archiver` returns one. */
export function backupFamilies(
  archiver: () => ArchiverState | undefined,
  restore: () => Restore | undefined,
): MetricFamily[] {
  const families = ROWS.map(
    ([name, type, help, read]): MetricFamily => ({
      name,
      type,
      help,
      samples() {
        const running = archiver();
        const value = running && read(running, restore());
        return value === undefined ? [] : [{ labels: {}, value }];
      },
    }),
  );
  const lastError: MetricFamily = {
    name: "kvorum_backup_last_error_info",
    type: "gauge",
    help: "1, labelled with the last error; absent while the backup works.",
    samples() {
      const error = archiver()?.status.lastError;
      return error === undefined ? [] : [{ labels: { error }, value: 1 }];
    },
  };
  return [...families, lastError];
}
