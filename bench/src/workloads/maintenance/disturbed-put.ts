import { nodeClock } from "@kvorum/base/node";
import type { LoadOptions } from "../../load/load-options.ts";
import type { Band, LoadResult } from "../../load/load-result.ts";
import { createSource, runLoad } from "../../load/session.ts";
import { MAINTENANCE_MS_MAX } from "../../wire/silence-watch.ts";
import { putOperation } from "../kv/put-operation.ts";
import type { Workload } from "../workload.ts";
import { beside, comparedWith, type Disturbance } from "./beside.ts";
import { revisionOf } from "./compaction.ts";

/** Between two compactions or defragmentations, at least. */
const PAUSE_MS = 200;

/**
 * Puts, first undisturbed, then for the same time while something else goes on. The result covers
 * the second half; its figures compare it with the first.
 */
function disturbed(name: string, title: string, disturb: Disturbance): Workload {
  return {
    name,
    title,
    needsFill: true,
    touchesWholeStore: true,
    takesRate: true,
    takesStreams: true,
    run: ({ load }) => runDisturbed(load, disturb),
  };
}

export const PUT_WHILE_COMPACTING = disturbed(
  "put-compacting",
  "put while the history is compacted again and again",
  { once: async (client) => client.compact(await revisionOf(client)), pauseMs: () => PAUSE_MS },
);

export const PUT_WHILE_DEFRAGMENTING = disturbed(
  "put-defragmenting",
  "put while the store is defragmented half of the time",
  // A server that stalled can work off its queue, as after an operator's single defragmentation.
  { once: (client) => client.defragment(), pauseMs: (tookMs) => Math.max(PAUSE_MS, tookMs) },
);

async function runDisturbed(load: LoadOptions, disturb: Disturbance): Promise<LoadResult> {
  const operation = putOperation(createSource(load));
  const normal = await runLoad(load, () => operation);
  let startMs = nodeClock.nowMs();
  const onMeasuring = (): void => {
    startMs = nodeClock.nowMs();
  };
  // etcd serves nothing while it defragments, however long that takes.
  const patient = { ...load, silenceMsMax: MAINTENANCE_MS_MAX };
  const run = () => runLoad(patient, () => operation, { onMeasuring });
  const { bands, ...result } = await beside(load, disturb, run);
  const spentMs = bands.reduce((sum, { fromMs, toMs }) => sum + toMs - fromMs, 0);
  const figures = {
    disturbances: bands.length,
    disturbanceMs: spentMs / Math.max(1, bands.length),
  };
  return comparedWith(normal, { ...result, figures, bands: bandsOnTimeline(bands, startMs, load) });
}

/** Clips each disturbance to the run's second half. */
function bandsOnTimeline(
  bands: readonly Band[],
  startMs: number,
  { seconds }: LoadOptions,
): Band[] {
  const lengthMs = seconds * 1000;
  const place = (ms: number): number =>
    Math.round(lengthMs + Math.min(lengthMs, Math.max(0, ms - startMs)));
  return bands
    .map(({ fromMs, toMs }) => ({ fromMs: place(fromMs), toMs: place(toMs) }))
    .filter(({ fromMs, toMs }) => toMs > fromMs);
}
