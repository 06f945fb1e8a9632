import { type Clock, type MainRevision, messageOf } from "@kvorum/base";
import { backupLimits } from "../limits.js";
import type { BackupLogger } from "./source.js";

/** The archiver's two concurrent jobs: the log, and bases with retention. */
type Job = "log" | "maintenance";

/** What the archiver reports to metrics and the log. */
export class BackupStatus {
  /** The newest archived revision, and the time of the newest base; 0 while unknown. */
  revision: MainRevision = 0;
  baseTimeMs = 0;
  uploadedBytes = 0;
  errors = 0;
  gaps = 0;
  readonly #clock: Clock;
  readonly #logger: BackupLogger;
  readonly #failures = new Map<Job, { readonly message: string; readonly loggedMs: number }>();

  constructor(clock: Clock, logger: BackupLogger) {
    this.#clock = clock;
    this.#logger = logger;
  }

  /** Undefined unless a job's last attempt failed. */
  get lastError(): string | undefined {
    return (this.#failures.get("log") ?? this.#failures.get("maintenance"))?.message;
  }

  failed(job: Job, error: unknown, lagMs: number): void {
    this.errors++;
    const message = messageOf(error);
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

  /** The job is no longer this member's. */
  forget(job: Job): void {
    this.#failures.delete(job);
  }
}
