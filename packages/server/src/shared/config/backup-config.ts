import { goDuration, goQuote, parseDurationWithDays } from "@kvorum/base";
import type { ConfigProblem } from "./auto-compaction.ts";
import type { FlagValues } from "./flag-value.ts";

/** The flags of continuous backup. The URL and the files are checked when the node starts. */
export interface BackupConfig {
  readonly url: string;
  /** --restore-from-backup */
  readonly restores: boolean;
  readonly retentionMs: number;
  readonly backlogBytesMax: number;
  readonly keyFile: string | undefined;
  readonly s3: {
    readonly endpoint: string | undefined;
    readonly region: string | undefined;
    readonly usesPathStyle: boolean;
    readonly caFile: string | undefined;
  };
}

const DEPENDENT_FLAGS = [
  "backup-retention",
  "backup-backlog-bytes",
  "backup-key-file",
  "backup-s3-endpoint",
  "backup-s3-region",
  "backup-s3-path-style",
  "backup-s3-ca-file",
  "restore-from-backup",
] as const;

/** Bases are taken every half retention, so a shorter one would take them without pause. */
const RETENTION_MS_MIN = 10_000;

/** The value is undefined without --backup-url. */
export function readBackupConfig(
  values: FlagValues,
): { readonly kind: "ok"; readonly value: BackupConfig | undefined } | ConfigProblem {
  const url = values.text("backup-url");
  if (url === "") {
    // Refuse, or the operator would think that backups are on.
    const stray = DEPENDENT_FLAGS.find((name) => values.differs(name));
    if (stray === undefined) return { kind: "ok", value: undefined };
    return { kind: "error", message: `--${stray} needs --backup-url: add that, or remove it` };
  }
  // A script whose variable is not set gives `--backup-key-file=$KEY` this way.
  if (values.isGiven("backup-key-file") && values.text("backup-key-file") === "") {
    const remedy = "name the key's file, or remove the flag to back up in clear";
    return { kind: "error", message: `--backup-key-file is empty: ${remedy}` };
  }
  const retention = values.text("backup-retention");
  const retentionMs = parseDurationWithDays(retention) ?? 0;
  if (retentionMs < RETENTION_MS_MIN) {
    const wanted = `a duration of at least ${goDuration(RETENTION_MS_MIN)}, such as 7d or 36h`;
    const message = `--backup-retention ${goQuote(retention)} is not ${wanted}`;
    return { kind: "error", message };
  }
  const value: BackupConfig = {
    url,
    restores: values.bool("restore-from-backup"),
    retentionMs,
    backlogBytesMax: values.number("backup-backlog-bytes"),
    keyFile: values.text("backup-key-file") || undefined,
    s3: {
      endpoint: values.text("backup-s3-endpoint") || undefined,
      region: values.text("backup-s3-region") || undefined,
      usesPathStyle: values.bool("backup-s3-path-style"),
      caFile: values.text("backup-s3-ca-file") || undefined,
    },
  };
  return { kind: "ok", value };
}
