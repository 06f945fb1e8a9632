import type { Clock, LeaseId, Timer } from "@kvorum/base";
import { serverLimits } from "../../shared/limits.ts";

/** The TTL in seconds; 0: renew this lease on its own; undefined: the leader did not respond. */
type Outcome = number | undefined;

export interface RenewalBatchesOptions {
  /** Resolves to the outcome of each, or to undefined for all; never rejects. */
  readonly send: (ids: LeaseId[], deadlineMs: number) => Promise<readonly number[] | undefined>;
  readonly clock: Clock;
}

/** How long a renewal waits for more renewals, or for the response to the previous batch. */
const GATHER_MS = 5;

interface Renewal {
  readonly id: LeaseId;
  readonly deadlineMs: number;
  readonly resolve: (outcome: Outcome) => void;
}

/**
 * Batches renewals while an earlier batch is in flight, because a request costs many times more
 * than the renewal of one lease. If the leader is far away, the next batch is sent without waiting
 * for the response.
 */
export class RenewalBatches {
  readonly #options: RenewalBatchesOptions;
  /** At most `keepAlivesOpenMax` per client stream. */
  readonly #waiting: Renewal[] = [];
  #inFlight = 0;
  #isSendingSoon = false;
  #gathering: Timer | undefined;

  constructor(options: RenewalBatchesOptions) {
    this.#options = options;
  }

  renew(id: LeaseId, deadlineMs: number): Promise<Outcome> {
    return new Promise((resolve) => {
      this.#waiting.push({ id, deadlineMs, resolve });
      this.#plan();
    });
  }

  #plan(): void {
    const { clock } = this.#options;
    if (this.#waiting.length === 0 || this.#isSendingSoon) return;
    if (this.#inFlight === 0) {
      this.#gathering?.clear();
      this.#isSendingSoon = true;
      clock.soon(() => void this.#send());
    } else if (this.#inFlight < serverLimits.leaseBatchesMax) {
      this.#gathering ??= clock.after(GATHER_MS, () => void this.#send());
    }
  }

  async #send(): Promise<void> {
    this.#isSendingSoon = false;
    this.#gathering = undefined;
    const batch = this.#waiting.splice(0, serverLimits.leaseBatchRenewalsMax);
    const ids = batch.map(({ id }) => id);
    // Use the latest deadline: an earlier one that has passed would fail the whole batch.
    const deadlineMs = Math.max(...batch.map((renewal) => renewal.deadlineMs));
    const { send, clock } = this.#options;
    const settle = (outcomes: readonly number[] | undefined): void => {
      for (const [i, { resolve }] of batch.entries()) resolve(outcomes?.[i]);
    };
    // A stream's keep-alives are served in order, so one hung request would end all its leases.
    let repeated: Promise<void> | undefined;
    const timer = clock.after(serverLimits.leaseBatchRepeatMs, () => {
      repeated = send(ids, deadlineMs).then((outcomes) => outcomes && settle(outcomes));
    });
    this.#inFlight++;
    settle(await send(ids, deadlineMs));
    timer.clear();
    await repeated;
    this.#inFlight--;
    this.#plan();
  }
}
