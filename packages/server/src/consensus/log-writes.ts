import { goDuration } from "@kvorum/base";
import type { MemberOptions } from "../member-options.js";

/** Source: etcd warnSyncDuration. */
const SLOW_WRITE_MS = 1_000;

/** Counts and times the log's writes, for the metrics and for whoever shares its disk. */
export class LogWrites {
  readonly #options: Pick<MemberOptions, "metrics" | "logger">;
  #bytes = 0;
  #listener: ((tookMs: number) => void) | undefined;

  constructor(options: Pick<MemberOptions, "metrics" | "logger">) {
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
