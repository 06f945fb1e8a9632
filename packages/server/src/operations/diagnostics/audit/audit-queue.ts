import { type Clock, messageOf, type Timer } from "@kvorum/base";
import type { Cell } from "../../../shared/observe/labelled-counters.ts";
import type { Logger } from "../../../shared/observe/logger.ts";
import { auditLimits } from "./limits.ts";

/** Where batches of lines go, one batch at a time. */
export interface AuditFile {
  /** Writes all of the lines, or rejects and writes none. */
  append(lines: string): Promise<void>;
  close(): void;
}

export interface AuditQueueOptions {
  readonly file: AuditFile;
  readonly counters: { readonly written: Cell; readonly dropped: Cell };
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Buffers audit lines and writes them in batches. Requests never wait for it: if the disk is full
 * or too slow, lines are dropped, counted and reported.
 */
export class AuditQueue {
  readonly #options: AuditQueueOptions;
  #lines: string[] = [];
  /** The length of the queued lines plus the batch in flight. */
  #characters = 0;
  #linesInFlight = 0;
  #timer: Timer | undefined;
  #writing: Promise<void> | undefined;
  /** Lines dropped since the last report, and why the last of them was. */
  #unreported = 0;
  #reason = "";
  #reportTimer: Timer | undefined;
  #isClosed = false;

  constructor(options: AuditQueueOptions) {
    this.#options = options;
  }

  /** @param line with its newline */
  push(line: string): void {
    if (this.#isClosed) return;
    // A line longer than the limit is taken if it is alone.
    if (this.#characters > 0 && this.#characters + line.length > auditLimits.queuedCharactersMax) {
      this.#drop(1, "the disk is too slow");
      return;
    }
    this.#lines.push(line);
    this.#characters += line.length;
    if (this.#timer === undefined) this.#flushLater();
  }

  /** Writes what is queued, unless the disk hangs, and closes the file. */
  async close(): Promise<void> {
    const { clock, file } = this.#options;
    this.#isClosed = true;
    this.#timer?.clear();
    await new Promise<void>((done) => {
      const patience = clock.after(auditLimits.closeMsMax, done);
      void Promise.resolve(this.#writing)
        .then(() => this.#write())
        .then(done)
        .finally(() => patience.clear());
    });
    const left = this.#lines.splice(0).length + this.#linesInFlight;
    this.#linesInFlight = 0;
    if (left > 0) this.#drop(left, "the disk did not answer before the stop");
    this.#report();
    file.close();
  }

  /** `#timer` stays set until the batch is written, so only one batch is in flight. */
  #flushLater(): void {
    this.#timer = this.#options.clock.after(auditLimits.flushMs, () => {
      this.#writing = this.#write().then(() => {
        this.#timer = undefined;
        if (this.#lines.length > 0 && !this.#isClosed) this.#flushLater();
      });
    });
  }

  async #write(): Promise<void> {
    if (this.#lines.length === 0) return;
    const batch = this.#lines.join("");
    this.#linesInFlight = this.#lines.length;
    this.#lines = [];
    try {
      await this.#options.file.append(batch);
      this.#options.counters.written.value += this.#linesInFlight;
    } catch (error) {
      this.#drop(this.#linesInFlight, messageOf(error));
    }
    this.#linesInFlight = 0;
    this.#characters -= batch.length;
  }

  /** The first loss is reported at once, and later ones together. */
  #drop(lines: number, reason: string): void {
    this.#options.counters.dropped.value += lines;
    this.#unreported += lines;
    this.#reason = reason;
    if (this.#reportTimer === undefined) this.#report();
  }

  #report(): void {
    const { clock, logger } = this.#options;
    this.#reportTimer?.clear();
    this.#reportTimer = undefined;
    if (this.#unreported === 0) return;
    logger.error("dropped lines of the audit log", {
      lines: this.#unreported,
      error: this.#reason,
    });
    this.#unreported = 0;
    if (this.#isClosed) return;
    this.#reportTimer = clock.after(auditLimits.reportIntervalMs, () => this.#report());
  }
}
