import type { Clock, LeaseId } from "@kvorum/base";
import { serverLimits } from "../limits.js";

/** The TTL in seconds; 0: the lease has to be asked for alone; undefined: the leader did not answer. */
type Outcome = number | undefined;

export interface RenewalBatchesOptions {
  /** Resolves to the outcome of each, or to undefined for all; never rejects. */
  readonly send: (ids: LeaseId[], deadlineMs: number) => Promise<readonly number[] | undefined>;
  readonly clock: Clock;
}

interface Renewal {
  readonly id: LeaseId;
  readonly deadlineMs: number;
  readonly resolve: (outcome: Outcome) => void;
}

/**
 * Gathers renewals while one request with those before is under way. A request costs many times what
 * the leader does for a lease in it.
 */
export class RenewalBatches {
  readonly #options: RenewalBatchesOptions;
  /** A client's stream has one at most. */
  readonly #waiting: Renewal[] = [];
  #isSending = false;

  constructor(options: RenewalBatchesOptions) {
    this.#options = options;
  }

  renew(id: LeaseId, deadlineMs: number): Promise<Outcome> {
    return new Promise((resolve) => {
      this.#waiting.push({ id, deadlineMs, resolve });
      if (!this.#isSending) this.#sendSoon();
    });
  }

  #sendSoon(): void {
    this.#isSending = this.#waiting.length > 0;
    if (this.#isSending) this.#options.clock.soon(() => void this.#send());
  }

  async #send(): Promise<void> {
    const batch = this.#waiting.splice(0, serverLimits.leaseRenewalsBatchMax);
    const ids = batch.map(({ id }) => id);
    const deadlineMs = Math.min(...batch.map((renewal) => renewal.deadlineMs));
    const outcomes = await this.#options.send(ids, deadlineMs);
    for (const [i, { resolve }] of batch.entries()) resolve(outcomes?.[i]);
    this.#sendSoon();
  }
}
