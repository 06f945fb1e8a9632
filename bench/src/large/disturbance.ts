import { nodeClock } from "@kvorum/base/node";
import type { LoadResult } from "../load/load-result.ts";
import { comparedWith } from "../workloads/maintenance/beside.ts";
import { type ObjectLoad, runObjectLoad } from "./object-load.ts";

/** The load beside a long call ends after so many seconds; the call itself is waited for. */
const SECONDS_MAX = 120;

/**
 * Changes a second of a steady load: few enough for every server, so that the latencies tell what a
 * long call does to it, and not how far it is beyond its limit.
 */
export const STEADY_RATE_PER_SECOND = 300;
/** For so long it runs alone before. */
export const STEADY_ALONE_SECONDS = 8;

/**
 * Runs a load for as long as one long call lasts, and compares it with the same load before.
 * @param call connects, calls `onBegin`, makes the call, and resolves to its own figures
 */
export async function duringCall(
  normal: LoadResult,
  { load, choose }: Omit<ObjectLoad, "goesOn">,
  call: (onBegin: () => void) => Promise<LoadResult["figures"]>,
): Promise<LoadResult> {
  const { promise: begun, resolve: onBegin } = Promise.withResolvers<void>();
  let endMs: number | undefined;
  const called = call(onBegin).finally(() => {
    endMs = nodeClock.nowMs();
  });
  await Promise.race([begun, called]);
  const startMs = nodeClock.nowMs();
  const goesOn = (): boolean =>
    endMs === undefined && nodeClock.nowMs() < startMs + SECONDS_MAX * 1000;
  const [figures, result] = await Promise.all([called, runObjectLoad({ load, choose, goesOn })]);
  const [fromMs, tookMs] = [normal.seconds * 1000, endMs! - startMs];
  const bands = [{ fromMs, toMs: fromMs + tookMs }];
  return comparedWith(normal, { ...result, bands, figures: { ...figures, tookMs } });
}
