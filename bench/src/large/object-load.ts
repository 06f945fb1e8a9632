import { createPrng, type Prng } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { runClosedLoop } from "../load/closed-loop.ts";
import { connectAll } from "../load/connect-all.ts";
import type { LoadOptions } from "../load/load-options.ts";
import { type LoadResult, resultOf } from "../load/load-result.ts";
import { runOpenLoop } from "../load/open-loop.ts";
import type { Operation } from "../load/operation.ts";
import { Tally } from "../load/tally.ts";
import { createObjects, deleteObject, updateObject } from "../objects/object-writes.ts";
import type { StoredObjects } from "../objects/stored-objects.ts";
import type { PhaseContext } from "./phase.ts";

export interface ObjectLoad {
  readonly load: LoadOptions;
  readonly choose: () => Operation;
  /** False ends the load; asked after each call, and in an open loop every millisecond. */
  readonly goesOn: () => boolean;
}

/** Width of a point of the timeline: an hour has no more of them than a plot can show. */
export const SLICE_MS = 1000;
/** Calls of an open loop under way at most: ten seconds of a stalled server at the usual rate. */
const OPEN_CALLS_MAX = 10_000;

/**
 * Runs a load until `goesOn` says no; its time is that of all calls. It is a closed loop, or an open
 * one where the load has a rate.
 */
export async function runObjectLoad({ load, choose, goesOn }: ObjectLoad): Promise<LoadResult> {
  const connections = await connectAll(load);
  try {
    const tally = new Tally(SLICE_MS);
    const startMs = nodeClock.nowMs();
    tally.measure(startMs, Number.POSITIVE_INFINITY);
    const common = { connections, choose, tally, goesOn };
    const { ratePerSecond, streams } = load;
    if (ratePerSecond === undefined) await runClosedLoop({ ...common, streams });
    else {
      const openCallsMax = OPEN_CALLS_MAX;
      await runOpenLoop({ ...common, ratePerSecond, clock: nodeClock, openCallsMax });
    }
    const endMs = nodeClock.nowMs();
    return resultOf(tally, { seconds: (endMs - startMs) / 1000, untilMs: endMs });
  } finally {
    for (const connection of connections) connection.close();
  }
}

/** A condition that holds for so many seconds from now on. */
export function forSeconds(seconds: number): () => boolean {
  const endMs = nodeClock.nowMs() + seconds * 1000;
  return () => nodeClock.nowMs() < endMs;
}

/** A condition that holds for so many calls. */
export function forCalls(count: number): () => boolean {
  let left = count;
  return () => --left > 0;
}

/**
 * The changes of a running cluster, as a load without an end.
 * @param seedOffset gives each phase changes of its own
 * @param onChange called as each change begins
 */
export function changesOf(
  { load, objects }: PhaseContext,
  seedOffset: number,
  onChange = (): unknown => undefined,
): Omit<ObjectLoad, "goesOn"> {
  const prng = createPrng(load.seed + seedOffset);
  const choose = (): Operation => {
    onChange();
    return nextChange(objects, prng);
  };
  return { load, choose };
}

/** One change in so many is a creation, and another one a deletion, so the store keeps its size. */
const CHANGES_PER_CREATION = 10;

/**
 * The next change of a cluster, as one transaction of the API server. Updates go to each kind of
 * object as often as in the recording.
 */
function nextChange(objects: StoredObjects, prng: Prng): Operation {
  const dice = prng.below(CHANGES_PER_CREATION);
  if (dice === 0) return createObjects(objects, 0);
  const isDeletion = dice === 1;
  const number = isDeletion
    ? objects.pickAny(prng)
    : objects.pick(prng, objects.population.updated);
  if (number < 0) return createObjects(objects, 0);
  return isDeletion ? deleteObject(objects, number) : updateObject(objects, number);
}
