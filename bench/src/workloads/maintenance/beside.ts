import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../../bench-error.ts";
import { p99Of } from "../../load/latency-histogram.ts";
import type { LoadOptions } from "../../load/load-options.ts";
import { type Band, type LoadResult, sumOfErrors } from "../../load/load-result.ts";
import { type RpcClient, withClient } from "../rpc-client.ts";

/** Maintenance that goes on beside a load. */
export interface Disturbance {
  /** Called again and again, until the load has ended or a call fails. */
  readonly once: (client: RpcClient) => Promise<void>;
  /** The pause after a call that took so long. Without it the last call is not waited for either. */
  readonly pauseMs?: (tookMs: number) => number;
}

/** Runs a load beside a disturbance. `bands` says when each call of that ran, by `nodeClock`. */
export function beside(
  load: LoadOptions,
  { once, pauseMs }: Disturbance,
  run: () => Promise<LoadResult>,
): Promise<LoadResult & { bands: Band[] }> {
  return withClient(load, async (client) => {
    const bands: Band[] = [];
    const errors: Record<string, number> = {};
    let isOver = false;
    const disturbing = (async () => {
      while (!isOver) {
        const fromMs = nodeClock.nowMs();
        await once(client);
        const toMs = nodeClock.nowMs();
        bands.push({ fromMs, toMs });
        if (pauseMs)
          await new Promise<void>((done) => nodeClock.after(pauseMs(toMs - fromMs), done));
      }
    })().catch((error: unknown) => {
      if (!(error instanceof BenchError)) throw error;
      errors[error.message] = 1;
    });
    const result = await run().finally(() => (isOver = true));
    if (pauseMs) await disturbing;
    return { ...result, bands, errors: sumOfErrors(result.errors, errors) };
  });
}

/** The result of a disturbed load, compared with the same load before, and on one time axis. */
export function comparedWith(normal: LoadResult, disturbed: LoadResult): LoadResult {
  const offsetMs = normal.seconds * 1000;
  const moved = disturbed.timeline.map((point) => ({ ...point, atMs: point.atMs + offsetMs }));
  return {
    ...disturbed,
    timeline: [...normal.timeline, ...moved],
    // What the server spends is counted over both halves.
    total: normal.total + disturbed.total,
    writes: normal.writes + disturbed.writes,
    errors: sumOfErrors(normal.errors, disturbed.errors),
    figures: {
      undisturbedPerSecond: normal.ratePerSecond,
      undisturbedP99Us: p99Of(normal.latency),
      rateShare: disturbed.ratePerSecond / normal.ratePerSecond,
      p99Ratio: p99Of(disturbed.latency) / p99Of(normal.latency),
      ...disturbed.figures,
    },
  };
}
