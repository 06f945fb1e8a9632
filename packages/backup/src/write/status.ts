import { type Clock, type MainRevision, messageOf } from "@kvorum/base";
import { backupLimits } from "../limits.js";
import { TargetError } from "../target/target-error.js";
import type { BackupLogger } from "./source.js";

/** The archiver's concurrent jobs: the log, audits with bases, and retention. */
type Job = "log" | "maintenance" | "retention";

const FULL_REMEDY =
  "the target is full, and retention frees only what has expired: " +
  "add space, or shorten --backup-retention";

/** What the archiver reports to metrics and the log. */
export class BackupStatus {
  /** The newest archived revision, and the time of the newest base; 0 while unknown or lost. */
  revision: MainRevision = 0;
  baseTimeMs = 0;
  uploadedBytes = 0;
  errors = 0;
  gaps = 0;
  readonly #clock: Clock;
  readonly #logger: BackupLogger;
  readonly #failures = new Map<Job, { readonly message: string; readonly loggedMs: number }>();
  #loss: string | undefined;

  constructor(clock: Clock, logger: BackupLogger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Undefined unless a job's last attempt failed, or a loss is not made up for yet. */
  get lastError(): string | undefined {
    const failure = this.#failures.get("log") ?? this.#failures.get("maintenance");
    return failure?.message ?? this.#loss ?? this.#failures.get("retention")?.message;
  }

  /** This revision can be restored, so any loss is made up for. */
  archived(revision: MainRevision): void {
    this.revision = revision;
    this.#loss = undefined;
  }

  /** What was reported as archived may not be restorable. */
  lost(reason: string): void {
    this.errors++;
    this.revision = 0;
    this.#loss = `the target has lost a part of the backup: ${reason}`;
    this.#logger.warn("the target has lost a part of the backup; repairing it", { reason });
  }

  gap(fields: Readonly<Record<string, unknown>>): void {
    this.gaps++;
    const message = "the backup has a gap; revisions before the new base may not be restorable";
    this.#logger.warn(message, fields);
  }

  failed(job: Job, error: unknown, lagMs: number): void {
    this.errors++;
    const isFull = error instanceof TargetError && error.code === "FULL";
    const message = isFull ? `${messageOf(error)}; ${FULL_REMEDY}` : messageOf(error);
    const nowMs = this.#clock.nowMs();
    let loggedMs = this.#failures.get(job)?.loggedMs;
    if (loggedMs === undefined || nowMs - loggedMs >= backupLimits.errorLogIntervalMs) {
      const fields = { job, error: message, "lag-seconds": Math.round(lagMs / 1000) };
      this.#logger.warn("backup failed; retrying", fields);
      loggedMs = nowMs;
    }
    this.#failures.set(job, { message, loggedMs });
  }

  succeeded(job: Job): void {
    if (this.#failures.delete(job)) this.#logger.info("backup works again", { job });
  }

  /** The leader's jobs are no longer this member's. */
  forgetLeadership(): void {
    this.#failures.delete("maintenance");
    this.#failures.delete("retention");
    this.#loss = undefined;
  }
}
