import type { Clock } from "./clock.js";

/** The shortest share. Source: about what a write takes on a fast disk. */
const LEAST_MS = 0.4;
/** Turns without long work after a piece. Source: a write is applied in one, answered in the next. */
const FREE_TURNS = 2;
/** No further turn is left free once others have had this long. */
const FREE_MS = 2 * LEAST_MS;
/** The weight of the last turn in the average: a busy server has short turns between long ones. */
const TURN_WEIGHT = 1 / 4;
/** A turn counts as this many times the average at most, so that one stall causes no further ones. */
const OUTLIER_FACTOR = 8;
/**
 * Turns are shared for this long after a short request. Source: sharing them with nobody cost lists
 * an eighth of their rate.
 */
const SHARED_MS = 250;
/** The same after one that came at an unknown time, before the long work began. */
const SHARED_MS_MIN = 10;

/**
 * Tells long work how much of an event loop's turn it may take: in all, as much as everything else
 * took lately. Each request needs several turns, so on a quiet server the pieces have to be short.
 * On a busy one they have to be long, or the work would never end.
 *
 *     quiet   | piece |.|.| piece |.|.| piece |
 *     busy    |   piece    others   |   piece    others   |
 */
export class TurnShare {
  readonly #clock: Clock;
  readonly #waiting: (() => void)[] = [];
  #freeTurns = 0;
  #ms = LEAST_MS;
  /** A moving average. */
  #othersMs = 0;
  /** Of the turn that is being measured. */
  #pieces = 0;
  /** When that turn began, moved on by the time of its pieces, and by their shares alone. */
  #freeSinceMs = 0;
  #othersSinceMs = 0;
  readonly #shortRequests: (() => number) | undefined;
  /** What that returned last, and when. */
  #counted = 0;
  #countedMs = Number.NEGATIVE_INFINITY;
  #sharedUntilMs = Number.NEGATIVE_INFINITY;

  /** @param shortRequests counts them; without it, some are always expected */
  constructor(clock: Clock, shortRequests?: () => number) {
    this.#clock = clock;
    this.#shortRequests = shortRequests;
  }

  /** How long the next piece should take. It may be infinite: the caller keeps its own bound. */
  get ms(): number {
    return this.#isShared() ? this.#ms : Number.POSITIVE_INFINITY;
  }

  /**
   * A piece that began at `startMs` has just ended. A very short one counts as other work, and so does
   * time beyond the share: work that keeps to it must not starve beside work that cannot.
   */
  notePiece(startMs: number): void {
    const tookMs = this.#clock.nowMs() - startMs;
    if (tookMs < LEAST_MS || !this.#isShared()) return;
    if (this.#pieces++ === 0) {
      this.#othersSinceMs = startMs;
      this.#freeSinceMs = startMs;
      this.#clock.soon(this.#endTurn);
    }
    this.#freeSinceMs += tookMs;
    this.#othersSinceMs += Math.min(tookMs, this.#ms);
  }

  /** Calls back in a later turn, once the requests that came during the last pieces have gone on. */
  soon(callback: () => void): void {
    if (this.#pieces === 0) this.#clock.soon(callback);
    else this.#waiting.push(callback);
  }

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
    this.#ms = Math.max(LEAST_MS, this.#othersMs / this.#pieces);
    this.#pieces = 0;
    for (const callback of this.#waiting.splice(0)) callback();
  };
}
