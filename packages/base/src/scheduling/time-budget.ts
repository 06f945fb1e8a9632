import type { Clock } from "../clock.ts";

/** The shortest time slice. Source: about what a write takes on a fast disk. */
const LEAST_MS = 0.4;
/**
 * Turns kept free after a slice. Source: a write is applied in one turn, acknowledged in the next.
 */
const FREE_TURNS = 2;
/** No further turn is kept free once other work has had this long. */
const FREE_MS = 2 * LEAST_MS;
/** The weight of the last turn in the average: a busy server has short turns between long ones. */
const TURN_WEIGHT = 1 / 4;
/**
 * A turn counts as this many times the average at most, so that one stall causes no further ones.
 */
const OUTLIER_FACTOR = 8;
/**
 * Slices stay short for this long after a short request. Source: short slices without such requests
 * cost lists an eighth of their rate.
 */
const SHARED_MS = 250;
/** The same for a request that arrived at an unknown time before the long work began. */
const SHARED_MS_MIN = 10;
/** A slice this long has stalled, usually on a disk. Source: three times a full slice of a read. */
const STALL_MS = 10;
/** After stalls this long, other slices wait for the next turn. Source: half a heartbeat interval. */
const STALLS_MS_MAX = 50;

/**
 * Sizes the time slices of long work. Together they get as much of an event loop turn as all other
 * work took recently. Each request needs several turns, so on a quiet server slices must be short.
 * On a busy one they must be long, or the work would never end.
 *
 *     quiet   | slice |.|.| slice |.|.| slice |
 *     busy    |   slice    others   |   slice    others   |
 */
export class TimeBudget {
  readonly #clock: Clock;
  readonly #waiting: (() => void)[] = [];
  /** The time of the slices that stalled in this turn. */
  #stalledMs = 0;
  #freeTurns = 0;
  #ms = LEAST_MS;
  /** The moving average of other work's time per turn. */
  #othersMs = 0;
  /** The number of slices in the turn being measured. */
  #slices = 0;
  /** That turn's start, advanced by its slices' actual time, and by their allowed time only. */
  #freeSinceMs = 0;
  #othersSinceMs = 0;
  readonly #shortRequests: (() => number) | undefined;
  /** The last result of `#shortRequests`, and its time. */
  #counted = 0;
  #countedMs = Number.NEGATIVE_INFINITY;
  #sharedUntilMs = Number.NEGATIVE_INFINITY;

  /** @param shortRequests counts short requests; without it, some are always assumed */
  constructor(clock: Clock, shortRequests?: () => number) {
    this.#clock = clock;
    this.#shortRequests = shortRequests;
  }

  /** The length of the next time slice. It may be infinite, so the caller needs its own bound. */
  get ms(): number {
    return this.#isShared() ? this.#ms : Number.POSITIVE_INFINITY;
  }

  /**
   * Reports a slice that began at `startMs` and has just ended. A very short slice counts as other
   * work. So does an overrun: work that obeys its slice must not starve beside work that cannot.
   */
  notePiece(startMs: number): void {
    const tookMs = this.#clock.nowMs() - startMs;
    if (tookMs >= STALL_MS) {
      if (this.#stalledMs === 0) this.#clock.soon(this.#forgetStalls);
      this.#stalledMs += tookMs;
    }
    if (tookMs < LEAST_MS || !this.#isShared()) return;
    if (this.#slices++ === 0) {
      this.#othersSinceMs = startMs;
      this.#freeSinceMs = startMs;
      this.#clock.soon(this.#endTurn);
    }
    this.#freeSinceMs += tookMs;
    this.#othersSinceMs += Math.min(tookMs, this.#ms);
  }

  /** Calls back in a later turn, once requests that arrived during the last slices have run. */
  soon(callback: () => void): void {
    const resume = (): void => {
      if (this.#stalledMs < STALLS_MS_MAX) callback();
      else this.#clock.soon(resume);
    };
    // Work that has just stalled skips a turn, or it would always come before the work that waits.
    const next = this.#stalledMs === 0 ? resume : () => this.#clock.soon(resume);
    if (this.#slices === 0) this.#clock.soon(next);
    else this.#waiting.push(next);
  }

  readonly #forgetStalls = (): void => {
    this.#stalledMs = 0;
  };

  #isShared(): boolean {
    if (this.#shortRequests === undefined) return true;
    const count = this.#shortRequests();
    const nowMs = this.#clock.nowMs();
    if (count !== this.#counted) {
      this.#sharedUntilMs = Math.max(this.#countedMs + SHARED_MS, nowMs + SHARED_MS_MIN);
    }
    this.#counted = count;
    this.#countedMs = nowMs;
    return nowMs < this.#sharedUntilMs;
  }

  readonly #endTurn = (): void => {
    const nowMs = this.#clock.nowMs();
    if (nowMs - this.#freeSinceMs < FREE_MS && this.#freeTurns++ < FREE_TURNS) {
      this.#clock.soon(this.#endTurn);
      return;
    }
    this.#freeTurns = 0;
    const mostMs = OUTLIER_FACTOR * Math.max(FREE_MS, this.#othersMs);
    const othersMs = Math.min(nowMs - this.#othersSinceMs, mostMs);
    this.#othersMs += (othersMs - this.#othersMs) * TURN_WEIGHT;
    this.#ms = Math.max(LEAST_MS, this.#othersMs / this.#slices);
    this.#slices = 0;
    for (const callback of this.#waiting.splice(0)) callback();
  };
}
