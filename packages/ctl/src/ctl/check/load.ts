import type { Clock } from "@kvorum/base";
import type { Client } from "@kvorum/client";
import { errorText } from "../../cli/ctl-error.ts";

/** Hands out one permit per put; false when there are no more. */
export interface Turns {
  take(): Promise<boolean>;
}

/** A fixed number of permits, without a rate limit. */
export class CountedPermits implements Turns {
  #left: number;

  constructor(count: number) {
    this.#left = count;
  }

  async take(): Promise<boolean> {
    return this.#left-- > 0;
  }
}

/** Permits at a steady rate for a fixed time. A permit that nobody takes in time is lost. */
export class PacedPermits implements Turns {
  readonly #clock: Clock;
  readonly #signal: AbortSignal;
  readonly #spacingMs: number;
  readonly #endMs: number;
  #nextMs: number;

  constructor(options: {
    readonly clock: Clock;
    readonly perSecond: number;
    readonly durationMs: number;
    /** Ends it early. */
    readonly signal: AbortSignal;
  }) {
    this.#clock = options.clock;
    this.#signal = options.signal;
    this.#spacingMs = 1_000 / options.perSecond;
    this.#nextMs = options.clock.nowMs();
    this.#endMs = this.#nextMs + options.durationMs;
  }

  async take(): Promise<boolean> {
    const nowMs = this.#clock.nowMs();
    const atMs = Math.max(nowMs, this.#nextMs);
    this.#nextMs = atMs + this.#spacingMs;
    if (atMs >= this.#endMs || this.#signal.aborted) return false;
    if (atMs > nowMs) {
      await new Promise<void>((resolve) => this.#clock.after(atMs - nowMs, resolve));
    }
    return !this.#signal.aborted;
  }
}

export interface Load {
  readonly clients: readonly Client[];
  readonly turns: Turns;
  readonly clock: Clock;
  readonly nextKey: () => Uint8Array;
  readonly value: Uint8Array;
  /** Called after each put. */
  readonly onDone?: () => void;
}

/** The results of a load; times are in seconds. */
export interface LoadStats {
  readonly perSecond: number;
  readonly slowest: number;
  /** The standard deviation of the latencies. */
  readonly deviation: number;
  /** How often each error came. */
  readonly errors: ReadonlyMap<string, number>;
}

/** Runs puts on all clients, each with one request in flight, until the permits run out. */
export async function runLoad({ clients, turns, clock, ...put }: Load): Promise<LoadStats> {
  const latencies: number[] = [];
  const errors = new Map<string, number>();
  const startMs = clock.nowMs();
  const work = async ({ kv }: Client): Promise<void> => {
    while (await turns.take()) {
      const sentMs = clock.nowMs();
      try {
        await kv.put(put.nextKey(), put.value);
        latencies.push((clock.nowMs() - sentMs) / 1_000);
      } catch (error) {
        const text = errorText(error);
        errors.set(text, (errors.get(text) ?? 0) + 1);
      }
      put.onDone?.();
    }
  };
  await Promise.all(clients.map(work));
  const seconds = (clock.nowMs() - startMs) / 1_000;
  return { ...statsOf(latencies), perSecond: latencies.length / seconds, errors };
}

/** What the checks say of failed puts; nothing without any. */
export function errorLines(errors: LoadStats["errors"]): string[] {
  if (errors.size === 0) return [];
  const counts = [...errors].map(([text, count]) => `FAIL: ERROR(${text}) -> ${count}`);
  return ["FAIL: too many errors", ...counts];
}

function statsOf(latencies: readonly number[]): Pick<LoadStats, "slowest" | "deviation"> {
  let slowest = 0;
  let sum = 0;
  let squares = 0;
  for (const latency of latencies) {
    slowest = Math.max(slowest, latency);
    sum += latency;
    squares += latency * latency;
  }
  const count = Math.max(latencies.length, 1);
  // With equal latencies, rounding may make the variance negative.
  const variance = Math.max(squares / count - (sum / count) ** 2, 0);
  return { slowest, deviation: Math.sqrt(variance) };
}
