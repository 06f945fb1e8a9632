import { nodeClock } from "@kvorum/base/node";
import { type LoadResult, sumOfErrors } from "../load/load-result.js";
import { joined } from "../workloads/disturbed-put.js";
import { type ObjectLoad, runObjectLoad } from "./object-load.js";

/** The load beside a long call ends after so many seconds; the call itself is waited for. */
const SECONDS_MAX = 120;

/**
 * Changes a second of a steady load: few enough for every server, so that the latencies tell what a
 * long call does to it, and not how far it is beyond its limit.
 */
export const STEADY_RATE_PER_SECOND = 300;
/** For so long it runs alone before. */
export const STEADY_ALONE_SECONDS = 8;

export interface Disturbed<T> {
  /** The load's result for the duration of the call. */
  readonly result: LoadResult;
  readonly answer: T;
  readonly tookMs: number;
}

/** The result during the call, appended to the result of the same load before the call. */
export function joinedWithBefore(
  normal: LoadResult,
  { result, tookMs }: Disturbed<unknown>,
): LoadResult {
  const fromMs = normal.seconds * 1000;
  return {
    ...result,
    total: normal.total + result.total,
    timeline: joined(normal, result),
    bands: [{ fromMs, toMs: fromMs + tookMs }],
    errors: sumOfErrors(normal.errors, result.errors),
  };
}

/**
 * Runs a load for as long as one long call lasts.
 * @param call makes the call on its own connection, and calls `onBegin` once connected
 */
export async function beside<T>(
  { load, choose }: Omit<ObjectLoad, "goesOn">,
  call: (onBegin: () => void) => Promise<T>,
): Promise<Disturbed<T>> {
  let onBegin = (): void => {};
  const begun = new Promise<void>((resolve) => {
    onBegin = resolve;
  });
  let endMs: number | undefined;
  const called = call(onBegin).finally(() => {
    endMs = nodeClock.nowMs();
  });
  await Promise.race([begun, called]);
  const startMs = nodeClock.nowMs();
  const goesOn = (): boolean =>
    endMs === undefined && nodeClock.nowMs() < startMs + SECONDS_MAX * 1000;
  const [answer, result] = await Promise.all([called, runObjectLoad({ load, choose, goesOn })]);
  return { result, answer, tookMs: endMs! - startMs };
}
