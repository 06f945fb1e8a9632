// How long the steps of a join wait, and how they tell the operator of it.
import type { Clock } from "@kvorum/base";
import type { Logger } from "../../../shared/observe/logger.ts";
import { requestTimeoutMsOf } from "../../../shared/timing.ts";
import { peerLimits } from "../../peer/limits.ts";

type Timing = Parameters<typeof requestTimeoutMsOf>[0];

export const joinTiming = {
  /** Between two attempts of any step. */
  retryMs: 250,
  /** For a member to say whether it is empty. Source: the time-out of a dial. */
  presenceMs: ({ electionTimeoutMs }: Timing) => peerLimits.dialTimeoutBaseMs + electionTimeoutMs,
  /** For a request to join, which may take a read and several proposals. */
  admissionMs: (timing: Timing) => 2 * requestTimeoutMsOf(timing),
  /**
   * No cluster is founded until none has called for this long. A running member dials an absent one
   * ten times a second, but its last dial may first have to time out.
   */
  quietMs: ({ electionTimeoutMs }: Timing) => peerLimits.dialTimeoutBaseMs + 3 * electionTimeoutMs,
  /** A wait that lasts this long is logged as a warning, and then again at this interval. */
  reminderMs: 10_000,
} as const;

/** Logs why a step waits: once for each new reason, and as a warning while the wait lasts. */
export class WaitLog {
  readonly #options: { readonly clock: Clock; readonly logger: Logger };
  readonly #message: string;
  #reason = "";
  #remindedMs: number;

  constructor(options: { readonly clock: Clock; readonly logger: Logger }, message: string) {
    this.#options = options;
    this.#message = message;
    this.#remindedMs = options.clock.nowMs();
  }

  waits(reason: string): void {
    const { clock, logger } = this.#options;
    const isDue = clock.nowMs() - this.#remindedMs >= joinTiming.reminderMs;
    if (isDue) this.#remindedMs = clock.nowMs();
    if (isDue || reason !== this.#reason)
      logger[isDue ? "warn" : "info"](this.#message, { reason });
    this.#reason = reason;
  }
}
