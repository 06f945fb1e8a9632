import type { Clock, Timer } from "@kvorum/base";
import { stalls } from "../limits.ts";

/** A response that holds memory until its client reads it. */
export interface UnreadResponse {
  readonly unreadBytes: number;
  /** Changes whenever the client reads. */
  readonly progress: number;
  /** Ends the response with an error, and frees its memory. */
  breakOff(): void;
}

export interface StalledReadersOptions {
  readonly clock: Clock;
  /** Whether the responses hold more than their limit. */
  readonly isFull: () => boolean;
  readonly responses: () => Iterable<UnreadResponse>;
  /** Called after each step, to resume the work that waits for memory. */
  readonly onChecked: () => void;
}

/**
 * While unread responses are above their limit, breaks off those whose clients have stopped
 * reading. New responses wait meanwhile, and would otherwise wait for ever.
 */
export class StalledReaders {
  readonly #options: StalledReadersOptions;
  #seen = new WeakMap<UnreadResponse, { progress: number; steps: number }>();
  #timer: Timer | undefined;

  constructor(options: StalledReadersOptions) {
    this.#options = options;
  }

  /**
   * Call it when the responses have grown. Starts looking for stalled ones if they are too large.
   * @returns whether they are above their limit
   */
  check(): boolean {
    const { clock, isFull } = this.#options;
    if (!isFull()) return false;
    this.#timer ??= clock.every(stalls.stepMs, () => this.#step());
    return true;
  }

  #step(): void {
    const { isFull, responses, onChecked } = this.#options;
    if (!isFull()) {
      this.#timer?.clear();
      this.#timer = undefined;
      this.#seen = new WeakMap();
    } else {
      const stalled = [...responses()].filter((response) => this.#hasStalled(response));
      for (const response of stalled) response.breakOff();
    }
    onChecked();
  }

  /** Counts steps, not time: while this process is busy, all clients seem silent. */
  #hasStalled(response: UnreadResponse): boolean {
    const { unreadBytes, progress } = response;
    if (unreadBytes === 0) return false;
    const seen = this.#seen.get(response);
    if (seen?.progress === progress) return ++seen.steps >= stalls.stepsMax;
    this.#seen.set(response, { progress, steps: 0 });
    return false;
  }
}
