import type { Clock } from "@kvorum/base";

/** A longer gap between two readings of the time counts as a pause. */
const PAUSE_MS = 1_000;
/** How much of a pause counts as elapsed time: the process may have run for part of it. */
const COUNTED_MS = 500;

/**
 * The clock of leases. It stops while the process is suspended, as in a paused virtual machine.
 * Otherwise leases would expire while their renewals were still waiting unread in the sockets. So a
 * lease may live longer than its TTL, but never shorter.
 */
export class LeaseTime implements Pick<Clock, "nowMs"> {
  readonly #clock: Clock;
  #askedMs: number;
  #lostMs = 0;
  #pauses = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#askedMs = clock.nowMs();
  }

  /** Milliseconds on the scale of the clock's `nowMs`, less those that were lost. */
  nowMs(): number {
    const nowMs = this.#clock.nowMs();
    const passedMs = nowMs - this.#askedMs;
    this.#askedMs = nowMs;
    if (passedMs > PAUSE_MS) {
      this.#lostMs += passedMs - COUNTED_MS;
      this.#pauses++;
    }
    return nowMs - this.#lostMs;
  }

  /** How many pauses there were. After each of them another member may lead. */
  get pauses(): number {
    this.nowMs();
    return this.#pauses;
  }
}
