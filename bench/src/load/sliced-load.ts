import { nodeClock } from "@kvorum/base/node";
import { runClosedLoop } from "./closed-loop.ts";
import { connectAll } from "./connect-all.ts";
import type { LoadOptions } from "./load-options.ts";
import { type LoadResult, resultOf } from "./load-result.ts";
import type { Operation } from "./operation.ts";
import { SLICE_MS, Tally } from "./tally.ts";

/**
 * Lets the other servers of a comparison run. No call may be in flight.
 * @returns the milliseconds for which this load's server was suspended
 */
export type YieldTurn = () => Promise<number>;

/**
 * Short slices cancel more of the machine's noise. But each one starts and drains the whole load,
 * which should stay a small part of it, so a long run gets longer slices.
 */
const SLICE_MS_MIN = 100;
const SLICES_MAX = 10;

interface SliceOptions {
  readonly yieldTurn: YieldTurn;
  readonly onConnected?: (() => void) | undefined;
  /** A slow server gets extra time until it has served this many calls. */
  readonly callsMin?: number;
}

/**
 * A closed loop that yields to other servers after its warm-up and between its slices. Every call
 * counts, and a slice lasts until its last response. The pauses are cut out of time and timeline.
 */
export async function runSliced(
  options: LoadOptions,
  choose: () => Operation,
  { yieldTurn, onConnected, callsMin = 1 }: SliceOptions,
): Promise<LoadResult> {
  const connections = await connectAll(options);
  onConnected?.();
  try {
    const tally = new Tally(SLICE_MS);
    const runUntil = async (goesOn: () => boolean): Promise<void> => {
      const open = connections.filter(({ closedBecause }) => closedBecause === undefined);
      if (open.length < connections.length) tally.error("a connection was closed");
      if (open.length === 0 || !goesOn()) return;
      await runClosedLoop({ connections: open, streams: options.streams, choose, tally, goesOn });
    };
    const warmMs = nodeClock.nowMs() + options.warmupSeconds * 1000;
    await runUntil(() => nodeClock.nowMs() < warmMs);
    await yieldTurn();
    const lengthMs = options.seconds * 1000;
    const slices = Math.max(1, Math.min(SLICES_MAX, Math.floor(lengthMs / SLICE_MS_MIN)));
    let startMs = nodeClock.nowMs();
    tally.measure(startMs, Number.POSITIVE_INFINITY);
    for (let slice = 1; slice < slices; slice++) {
      const endMs = startMs + (lengthMs * slice) / slices;
      await runUntil(() => nodeClock.nowMs() < endMs);
      const pausedMs = await yieldTurn();
      startMs += pausedMs;
      tally.skip(pausedMs);
    }
    const isShort = (): boolean => tally.latencies.count + tally.errorCount < callsMin;
    await runUntil(() => nodeClock.nowMs() < startMs + lengthMs || isShort());
    const untilMs = nodeClock.nowMs();
    return resultOf(tally, { seconds: (untilMs - startMs) / 1000, untilMs });
  } finally {
    for (const connection of connections) connection.close();
  }
}
