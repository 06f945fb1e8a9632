import { type Clock, humanBytes, type Timer } from "@kvorum/base";
import { ProgressBar, type Terminal, timeLeftText } from "@kvorum/base/progress";
import { COPY_TO_READ_TIME, STATUS_INTERVAL_MS } from "./limits.js";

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
  #stepStartMs: number;
  #readingMs = 0;

  constructor(options: ProgressOptions) {
    const { clock, terminal } = options;
    this.#options = options;
    this.#bar = terminal && new ProgressBar(terminal, "convert");
    this.#stepStartMs = clock.nowMs();
    this.#timer = this.#reportLater();
  }

  begin(step: ConversionStep, totalBytes: number): void {
    const nowMs = this.#options.clock.nowMs();
    if (step === "copying") this.#readingMs = nowMs - this.#stepStartMs;
    this.#step = step;
    this.#doneBytes = 0;
    this.#totalBytes = totalBytes;
    this.#stepStartMs = nowMs;
  }

  advance(bytes: number): void {
    this.#doneBytes += bytes;
    const { step, doneBytes, totalBytes, leftMs } = this.#status();
    this.#bar?.update(doneBytes, totalBytes, { name: step, leftMs });
  }

  stop(): void {
    this.#timer.clear();
    this.#bar?.stop();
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
    if (doneBytes === 0) return { step, doneBytes, totalBytes, leftMs: undefined };
    const elapsedMs = this.#options.clock.nowMs() - this.#stepStartMs;
    const stepMs = (elapsedMs * totalBytes) / doneBytes;
    // Verifying reads as much as the first step did.
    const laterMs = {
      reading: stepMs * (COPY_TO_READ_TIME + 1),
      copying: this.#readingMs,
      verifying: 0,
    }[step];
    return { step, doneBytes, totalBytes, leftMs: stepMs - elapsedMs + laterMs };
  }
}

/** "copying, 1.2 GB of 5.0 GB, 40s left" */
export function describeStatus({ step, doneBytes, totalBytes, leftMs }: ConversionStatus): string {
  const amounts = `${humanBytes(doneBytes)} of ${humanBytes(totalBytes)}`;
  return `${step}, ${amounts}, ${timeLeftText(leftMs)} left`;
}
