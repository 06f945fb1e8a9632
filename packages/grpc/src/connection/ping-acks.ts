import type { Clock, Timer } from "@kvorum/base";
import { Flag } from "../http2/frame.ts";
import { writePing } from "../http2/frame-writer.ts";
import type { Output } from "../http2/output.ts";

/** What grpc-go puts into the pings that measure bandwidth. Source: its bdp_estimator.go. */
const MEASURING_PING = Buffer.from([2, 4, 16, 16, 9, 14, 7, 7]);

export interface PingAcksOptions {
  readonly output: Output;
  readonly clock: Clock;
  /** The least time between two acks of measuring pings, while no response waits. */
  readonly intervalMs: number;
  /** Schedules a flush of the output. */
  readonly wake: () => void;
}

/**
 * Acknowledges a client's pings at once, except for those that grpc-go uses to measure bandwidth.
 *
 * grpc-go sends such a ping for every response it gets, unless one is outstanding. If acknowledged
 * at once, they make up half of all socket reads and writes at both ends, so these acks are spaced
 * `intervalMs` apart. The client needs the ack only to widen its windows, so it is sent early as
 * soon as a response has to wait (`release`).
 */
export class PingAcks {
  readonly #options: PingAcksOptions;
  #acknowledgedMs = Number.NEGATIVE_INFINITY;
  /** Runs while an ack is owed. */
  #timer: Timer | undefined;

  constructor(options: PingAcksOptions) {
    this.#options = options;
  }

  acknowledge(data: Buffer, nowMs: number): void {
    const { output, clock, intervalMs, wake } = this.#options;
    // Acks keep the order of their pings.
    const wasOwed = this.release();
    if (data.equals(MEASURING_PING)) {
      const waitMs = this.#acknowledgedMs + intervalMs - nowMs;
      if (waitMs > 0 && !wasOwed) {
        this.#timer = clock.after(waitMs, this.#onTime);
        return;
      }
      this.#acknowledgedMs = nowMs;
    }
    writePing(output, data, Flag.ACK);
    wake();
  }

  /** Writes the pending ack to the output; the caller flushes. @returns whether there was one */
  release(): boolean {
    if (this.#timer === undefined) return false;
    this.close();
    this.#acknowledgedMs = this.#options.clock.nowMs();
    writePing(this.#options.output, MEASURING_PING, Flag.ACK);
    return true;
  }

  /** Cancels the pending ack. */
  close(): void {
    this.#timer?.clear();
    this.#timer = undefined;
  }

  readonly #onTime = (): void => {
    this.release();
    this.#options.wake();
  };
}
