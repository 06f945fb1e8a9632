import { goDuration } from "@kvorum/base";
import type { Logger } from "../../../shared/observe/logger.ts";
import type { Metrics } from "../../../shared/observe/metrics.ts";

/** Source: etcd warnSyncDuration. */
const SLOW_WRITE_MS = 1_000;

export interface LogWritesOptions {
  readonly metrics: Pick<Metrics, "histograms">;
  readonly logger: Logger;
}

/** Counts and times WAL writes, for the metrics and for other work that shares the disk. */
export class LogWrites {
  readonly #options: LogWritesOptions;
  #bytes = 0;
  #listener: ((tookMs: number) => void) | undefined;

  constructor(options: LogWritesOptions) {
    this.#options = options;
  }

  /** Since the start. */
  get bytes(): number {
    return this.#bytes;
  }

  /** At most one listener. */
  onWritten(listener: (tookMs: number) => void): void {
    this.#listener = listener;
  }

  note(tookMs: number, bytes: number): void {
    const { metrics, logger } = this.#options;
    this.#bytes += bytes;
    metrics.histograms.walSync.observe(tookMs / 1000);
    metrics.histograms.walWrite.observe(tookMs / 1000);
    this.#listener?.(tookMs);
    if (tookMs <= SLOW_WRITE_MS) return;
    const expected = goDuration(SLOW_WRITE_MS);
    logger.warn("slow fdatasync", { took: goDuration(tookMs), "expected-duration": expected });
  }
}
