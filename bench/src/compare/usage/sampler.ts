import { nodeClock } from "@kvorum/base/node";
import type { TurnMeter } from "./turn-meter.ts";

export interface Sample<Value> {
  /** The server's own time since the sampling began. */
  readonly atMs: number;
  readonly value: Value;
}

export const SAMPLES_MAX = 600;

/**
 * Looks at a server again and again during its turns, until it is stopped. When it has too many
 * samples, it drops every other one and looks half as often.
 */
export class Sampler<Value> {
  readonly #look: () => Value | Promise<Value>;
  readonly #meter: Pick<TurnMeter, "elapsedMs" | "isPaused">;
  readonly #startMs: number;
  readonly #timer;
  #samples: Sample<Value>[];
  /** A look is taken at every so many ticks of the timer. */
  #stride = 1;
  #ticks = 0;
  #isLooking = false;

  constructor(
    look: () => Value | Promise<Value>,
    options: { intervalMs: number; meter: Pick<TurnMeter, "elapsedMs" | "isPaused">; first: Value },
  ) {
    this.#look = look;
    this.#meter = options.meter;
    this.#startMs = options.meter.elapsedMs;
    this.#samples = [{ atMs: 0, value: options.first }];
    this.#timer = nodeClock.every(options.intervalMs, () => void this.#tick());
  }

  /** @param last gives a run that was shorter than the interval a second sample */
  stop(last?: Value): readonly Sample<Value>[] {
    this.#timer.clear();
    if (last !== undefined && this.#samples.length === 1) this.#note(last);
    return this.#samples;
  }

  async #tick(): Promise<void> {
    if (this.#isLooking || this.#meter.isPaused || ++this.#ticks % this.#stride !== 0) return;
    this.#isLooking = true;
    this.#note(await this.#look());
    this.#isLooking = false;
  }

  #note(value: Value): void {
    this.#samples.push({ atMs: this.#meter.elapsedMs - this.#startMs, value });
    if (this.#samples.length <= SAMPLES_MAX) return;
    this.#samples = this.#samples.filter((_, i) => i % 2 === 0);
    this.#stride *= 2;
  }
}
