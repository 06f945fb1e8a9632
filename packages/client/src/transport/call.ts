import type { Metadata } from "./carrier.ts";
import type { Channel } from "./channel.ts";

/** The state of a call in flight, across all its attempts. */
export interface Call {
  readonly endpoint: string | undefined;
  readonly metadata: Metadata;
  readonly signal: AbortSignal | undefined;
  /** On the client's monotonic clock, which times the retries. */
  readonly deadlineMs: number | undefined;
  /** The same deadline on the machine's monotonic clock, which times each attempt. */
  readonly attemptDeadlineMs: number | undefined;
  /** When a call without a deadline gives up its retries; see `extendRetries`. */
  dialDeadlineMs: number;
  /** When its latest attempt began, on the client's clock. */
  attemptStartMs: number;
  /** An attempt has failed in another way than by a refused stream. */
  hasFailed?: boolean;
  /** Failed attempts that may have reached a server. Others are retried until the deadline. */
  failedTries: number;
  /** Attempts that have failed with an established connection. */
  drops: number;
  /** It has passed the `RetryThrottle`, so it was refused like the calls that wait there. */
  hasWaited?: boolean;
  /** The channel of its latest attempt. */
  channel?: Channel | undefined;
  /**
   * The channel that has failed it last. Its next attempt goes to the one after that: concurrent
   * calls share the round-robin, which could lead it to the same dead member again and again.
   */
  failedAt?: Channel | undefined;
  /** For a `hedged` request: whether another attempt is in flight on that channel. */
  readonly isBusy?: (channel: Channel) => boolean;
}
