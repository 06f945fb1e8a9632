import { createPrng, type Prng } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { type ClosedLoopOptions, runClosedLoop } from "./closed-loop.ts";
import { connectAll } from "./connect-all.ts";
import { KeySpace } from "./key-space.ts";
import type { LoadOptions } from "./load-options.ts";
import { type LoadResult, resultOf } from "./load-result.ts";
import { runOpenLoop } from "./open-loop.ts";
import type { Operation } from "./operation.ts";
import { runSliced, type YieldTurn } from "./sliced-load.ts";
import { SLICE_MS, Tally } from "./tally.ts";
import { ValuePool } from "./value-pool.ts";

export { SLICE_MS };

/** Enough for ten seconds of a stalled server at 100,000 calls a second. */
const OPEN_CALLS_MAX = 1_000_000;

/** Everything that a workload draws its requests from, all from one seed. */
export interface Source {
  readonly prng: Prng;
  readonly keys: KeySpace;
  readonly values: ValuePool;
}

export function createSource(options: LoadOptions): Source {
  const prng = createPrng(options.seed);
  return {
    prng,
    keys: new KeySpace({ ...options, count: options.keyCount }),
    values: new ValuePool({ ...options, prng }),
  };
}

/** Told as a load goes on. */
export interface LoadHooks {
  /** All connections stand, and no call was made yet. */
  readonly onConnected?: (() => void) | undefined;
  /** The warm-up is over. */
  readonly onMeasuring?: () => void;
  /** If given, a closed loop runs in slices. An open loop never does: pauses would shift its tail. */
  readonly yieldTurn?: YieldTurn | undefined;
}

/** Runs a load of unary calls: connects, warms up, measures, ends every call, disconnects. */
export async function runLoad(
  options: LoadOptions,
  choose: () => Operation,
  { onConnected, onMeasuring = () => undefined, yieldTurn }: LoadHooks = {},
): Promise<LoadResult> {
  if (yieldTurn !== undefined && options.ratePerSecond === undefined) {
    return runSliced(options, choose, { yieldTurn, onConnected });
  }
  const connections = await connectAll(options);
  onConnected?.();
  try {
    const tally = new Tally(SLICE_MS);
    const startMs = nodeClock.nowMs() + options.warmupSeconds * 1000;
    const endMs = startMs + options.seconds * 1000;
    tally.measure(startMs, endMs, options.ratePerSecond === undefined ? "ends" : "begins");
    const timer = nodeClock.after(options.warmupSeconds * 1000, onMeasuring);
    const goesOn = (): boolean => nodeClock.nowMs() < endMs;
    const common = { connections, choose, tally, goesOn };
    if (options.ratePerSecond === undefined) {
      await runClosedLoop({ ...common, streams: options.streams });
    } else {
      const { ratePerSecond } = options;
      const openCallsMax = OPEN_CALLS_MAX;
      await runOpenLoop({ ...common, ratePerSecond, clock: nodeClock, openCallsMax });
    }
    timer.clear();
    return resultOf(tally, { seconds: options.seconds, untilMs: endMs });
  } finally {
    for (const connection of connections) connection.close();
  }
}

/**
 * Makes `count` calls with a closed loop as wide as the load, and goes on while `goesOnUntilMs` has
 * not come. The time is that of all calls, from the first start to the last end.
 */
export function runCount(
  options: LoadOptions,
  operation: Operation | (() => Operation),
  count: number,
  goesOnUntilMs = 0,
): Promise<LoadResult> {
  const width = Math.min(count, options.connections * options.streams);
  const streams = Math.max(1, Math.floor(width / options.connections));
  let left = count - streams * options.connections;
  return runWhile(
    { ...options, streams },
    {
      choose: typeof operation === "function" ? operation : () => operation,
      goesOn: () => left-- > 0 || nodeClock.nowMs() < goesOnUntilMs,
    },
  );
}

/** A closed loop without a warm-up, timed from the first start to the last end. */
export async function runWhile(
  options: LoadOptions,
  calls: Pick<ClosedLoopOptions, "choose" | "goesOn">,
): Promise<LoadResult> {
  const connections = await connectAll(options);
  try {
    const tally = new Tally(SLICE_MS);
    const startMs = nodeClock.nowMs();
    tally.measure(startMs, Number.POSITIVE_INFINITY);
    await runClosedLoop({ ...calls, connections, streams: options.streams, tally });
    const endMs = nodeClock.nowMs();
    return resultOf(tally, { seconds: (endMs - startMs) / 1000, untilMs: endMs });
  } finally {
    for (const connection of connections) connection.close();
  }
}
