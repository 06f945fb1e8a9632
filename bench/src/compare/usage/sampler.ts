import { nodeClock } from "@kvorum/base/node";
import type { TurnMeter } from "./turn-meter.ts";

export interface Sample<Value> {
  /** The server's own time since the sampling began. */
  readonly atMs: number;
  readonly value: Value;
}

export const SAMPLES_MAX = 600;
/** No longer than a turn, or the ticks could all fall into the turns of other servers. */
const TICK_MS = 100;

/**
 * Looks at a server again and again during its turns, until it is stopped. When it has too many
 * samples, it drops every other one and looks half as often.
 */
export class Sampler<Value> {
  readonly #measure: () => Value | Promise<Value>;
  readonly #meter: Pick<TurnMeter, "elapsedMs" | "isPaused">;
  readonly #startMs: number;
  readonly #timer = nodeClock.every(TICK_MS, () => void this.#tick());
  #samples: Sample<Value>[];
  #intervalMs: number;
  #isMeasuring = false;

  constructor(
    measure: () => Value | Promise<Value>,
    options: { intervalMs: number; meter: Pick<TurnMeter, "elapsedMs" | "isPaused">; first: Value },
  ) {
    this.#measure = measure;
    this.#meter = options.meter;
    this.#startMs = options.meter.elapsedMs;
    this.#samples = [{ atMs: 0, value: options.first }];
    this.#intervalMs = options.intervalMs;
  }

  /** @param last gives a run that was shorter than the interval a second sample */
  stop(last?: Value): readonly Sample<Value>[] {
    this.#timer.clear();
    if (last !== undefined && this.#samples.length === 1) this.#note(last);
    return this.#samples;
  }

  async #tick(): Promise<void> {
    const sinceMs = this.#meter.elapsedMs - this.#startMs - this.#samples.at(-1)!.atMs;
    if (this.#isMeasuring || this.#meter.isPaused || sinceMs < this.#intervalMs - TICK_MS / 2)
      return;
    this.#isMeasuring = true;
    this.#note(await this.#measure());
    this.#isMeasuring = false;
  }

  #note(value: Value): void {
    this.#samples.push({ atMs: this.#meter.elapsedMs - this.#startMs, value });
    if (this.#samples.length <= SAMPLES_MAX) return;
    this.#samples = this.#samples.filter((_, i) => i % 2 === 0);
    this.#intervalMs *= 2;
  }
}
