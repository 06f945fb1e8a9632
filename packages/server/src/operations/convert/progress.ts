import { type Clock, humanBytes, type Timer, timeLeftText } from "@kvorum/base";
import { ProgressBar, type Terminal } from "@kvorum/base/progress";
import { COPY_TO_READ_TIME, RATE_WINDOW_MS_MIN, STATUS_INTERVAL_MS } from "./limits.ts";

/** Each step passes over the whole store once, in this order. */
export type ConversionStep = "reading" | "copying" | "verifying";

export interface ConversionStatus {
  readonly step: ConversionStep;
  /** Bytes of keys and values in this step. While reading, the total is a guess. */
  readonly doneBytes: number;
  readonly totalBytes: number;
  /** Until the end of the last step; undefined while unknown. */
  readonly leftMs: number | undefined;
}

export interface ProgressOptions {
  readonly clock: Clock;
  /** Gets a progress bar, if it is a terminal. */
  readonly terminal?: Terminal | undefined;
  /** Called every few seconds, also while no bytes move: during recovery or a long sync. */
  readonly onStatus?: ((status: ConversionStatus) => void) | undefined;
}

/** Tracks a conversion's progress from its construction until `stop`. */
export class ConversionProgress {
  readonly #options: ProgressOptions;
  readonly #bar: ProgressBar | undefined;
  #timer: Timer;
  #step: ConversionStep = "reading";
  #doneBytes = 0;
  #totalBytes = 0;
  /**
   * The rate is measured from a step's first batch to its latest. Starting threads, opening files
   * and building the sample take as long for a small store as for a large one.
   */
  #first: { readonly atMs: number; readonly doneBytes: number } | undefined;
  #measuredMs = 0;
  #readingMs = 0;

  constructor(options: ProgressOptions) {
    const { terminal } = options;
    this.#options = options;
    this.#bar = terminal && new ProgressBar(terminal, "convert");
    this.#timer = this.#reportLater();
  }

  begin(step: ConversionStep, totalBytes: number): void {
    if (step === "copying") this.#readingMs = this.#measuredMs;
    this.#step = step;
    this.#doneBytes = 0;
    this.#totalBytes = totalBytes;
    this.#first = undefined;
    this.#measuredMs = 0;
  }

  advance(bytes: number): void {
    const nowMs = this.#options.clock.nowMs();
    this.#doneBytes += bytes;
    this.#first ??= { atMs: nowMs, doneBytes: this.#doneBytes };
    this.#measuredMs = nowMs - this.#first.atMs;
    const { step, doneBytes, totalBytes, leftMs } = this.#status();
    this.#bar?.update(doneBytes, totalBytes, { name: step, leftMs });
  }

  stop(): void {
    this.#timer.clear();
    this.#bar?.stop();
  }

  [Symbol.dispose](): void {
    this.stop();
  }

  #reportLater(): Timer {
    const { clock, onStatus } = this.#options;
    return clock.after(STATUS_INTERVAL_MS, () => {
      this.#timer = this.#reportLater();
      onStatus?.(this.#status());
    });
  }

  #status(): ConversionStatus {
    const step = this.#step;
    const doneBytes = this.#doneBytes;
    const totalBytes = Math.max(this.#totalBytes, doneBytes);
    const measuredBytes = doneBytes - (this.#first?.doneBytes ?? 0);
    if (measuredBytes === 0 || this.#measuredMs < RATE_WINDOW_MS_MIN) {
      return { step, doneBytes, totalBytes, leftMs: undefined };
    }
    const msPerByte = this.#measuredMs / measuredBytes;
    // Verifying reads as much as the first step did.
    const laterMs = {
      reading: totalBytes * msPerByte * (COPY_TO_READ_TIME + 1),
      copying: this.#readingMs,
      verifying: 0,
    }[step];
    return { step, doneBytes, totalBytes, leftMs: (totalBytes - doneBytes) * msPerByte + laterMs };
  }
}

/** "copying, 1.2 GB of 5.0 GB, 40s left" */
export function describeStatus({ step, doneBytes, totalBytes, leftMs }: ConversionStatus): string {
  const amounts = `${humanBytes(doneBytes)} of ${humanBytes(totalBytes)}`;
  return `${step}, ${amounts}, ${timeLeftText(leftMs)} left`;
}
