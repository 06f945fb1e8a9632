import { type Clock, goDuration, type MainRevision, messageOf } from "@kvorum/base";
import { backupLimits } from "../limits.ts";
import { TargetError } from "../target/target-error.ts";
import type { RetentionResult } from "./retention.ts";
import type { BackupLogger } from "./source.ts";

/**
 * The archiver's concurrent jobs. "log" uploads segments, "maintenance" audits and takes bases, and
 * "owner" checks and renews the owner record.
 */
type Job = "log" | "maintenance" | "retention" | "owner";

interface Failure {
  readonly error: unknown;
  readonly loggedMs: number;
}

/** What the archiver reports to the metrics and the server log. */
export class BackupStatus {
  /** The newest archived revision, and the time of the newest base; 0 while unknown or lost. */
  revision: MainRevision = 0;
  baseTimeMs = 0;
  uploadedBytes = 0;
  errors = 0;
  gaps = 0;
  readonly #clock: Clock;
  readonly #logger: BackupLogger;
  readonly #failures = new Map<Job, Failure>();
  /** Undefined until retention has run in a timeline that is proven to be this cluster's. */
  #keptBases: number | undefined;
  #holdLogDueMs = 0;
  #loss: string | undefined;

  constructor(clock: Clock, logger: BackupLogger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /**
   * The error of a job whose last attempt failed, or a loss that is not repaired yet; else
   * undefined.
   */
  get lastError(): string | undefined {
    const failure = this.#failures.get("log") ?? this.#failures.get("maintenance");
    if (failure !== undefined) return this.#messageOf(failure.error);
    const minor = this.#failures.get("retention") ?? this.#failures.get("owner");
    return this.#loss ?? (minor && this.#messageOf(minor.error));
  }

  /** Records that this revision can be restored, which also ends any earlier loss. */
  archived(revision: MainRevision): void {
    this.revision = revision;
    this.#loss = undefined;
  }

  /**
   * Records that the target has lost objects, so revisions reported earlier might no longer be
   * restorable.
   */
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

  /**
   * Records the result of retention.
   * @param result undefined if the leader has no timeline to which retention may be applied
   */
  retained(result: RetentionResult | undefined): void {
    this.#keptBases = result?.keptBases;
    const nowMs = this.#clock.nowMs();
    if (result?.hold === undefined || nowMs < this.#holdLogDueMs) return;
    this.#holdLogDueMs = nowMs + backupLimits.holdLogIntervalMs;
    const { base, remainingMs } = result.hold;
    const message =
      "backup retention keeps bases that have expired only by the wall clock: " +
      "a clock is or was wrong, or this member has not run all that time";
    this.#logger.warn(message, {
      "base-time": new Date(base.timeMs).toISOString(),
      "resumes-within": goDuration(1000 * Math.ceil(remainingMs / 1000)),
    });
  }

  failed(job: Job, error: unknown, lagMs: number): void {
    this.errors++;
    const message = this.#messageOf(error);
    const nowMs = this.#clock.nowMs();
    let loggedMs = this.#failures.get(job)?.loggedMs;
    if (loggedMs === undefined || nowMs - loggedMs >= backupLimits.errorLogIntervalMs) {
      const fields = { job, error: message, "lag-seconds": Math.round(lagMs / 1000) };
      this.#logger.warn("backup failed; retrying", fields);
      loggedMs = nowMs;
    }
    this.#failures.set(job, { error, loggedMs });
  }

  succeeded(job: Job): void {
    if (this.#failures.delete(job)) this.#logger.info("backup works again", { job });
  }

  /** Clears the state of the leader's jobs, when this member's leadership changes. */
  forgetLeadership(): void {
    this.#failures.delete("maintenance");
    this.#failures.delete("retention");
    this.#loss = undefined;
    this.#keptBases = undefined;
  }

  /**
   * The error's message, with a remedy if the target is full. A shorter retention is advised only
   * if there is a base that it would remove.
   */
  #messageOf(error: unknown): string {
    if (!(error instanceof TargetError) || error.code !== "FULL") return messageOf(error);
    const remedy =
      (this.#keptBases ?? 0) > 1
        ? "retention frees only what has expired: add space, or shorten --backup-retention"
        : "retention keeps the last base, and all timelines that are not proven to be this " +
          "cluster's: add space, or remove an old timeline";
    return `${error.message}; the target is full, and ${remedy}`;
  }
}
