import { nodeClock } from "@kvorum/base/node";
import { canceledError, deadlineError } from "../client-error.ts";
import type { CallOptions } from "../client-options.ts";
import { milliseconds } from "../milliseconds.ts";
import { unlessAborted } from "../transport/unless-aborted.ts";

/** The one `timeoutMs` and `signal` of a call that consists of several requests. */
export class Deadline {
  readonly #options: CallOptions;
  /** On the machine's monotonic clock. */
  readonly #endMs: number | undefined;

  /** @throws ClientError "OPTIONS" */
  constructor(options: CallOptions) {
    this.#options = { ...options };
    const timeoutMs = milliseconds(options.timeoutMs);
    this.#endMs = timeoutMs === undefined ? undefined : nodeClock.nowMs() + timeoutMs;
  }

  /** The options of the next request, with the time that is left. */
  get options(): CallOptions {
    if (this.#endMs === undefined) return this.#options;
    return { ...this.#options, timeoutMs: this.#endMs - nodeClock.nowMs() };
  }

  /**
   * Begins `work` unless the call is over, and waits for it no longer than the call lasts.
   * @throws ClientError "CANCELLED" | "DEADLINE_EXCEEDED", and what `work` throws
   */
  async bound<Value>(work: () => Promise<Value>): Promise<Value> {
    const { signal } = this.#options;
    if (signal?.aborted) throw canceledError(signal.reason);
    if (this.#endMs !== undefined && nodeClock.nowMs() >= this.#endMs)
      throw deadlineError(undefined);
    return unlessAborted(work(), { signal, deadlineMs: this.#endMs }, nodeClock);
  }
}
