import { createPrng } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { pickerOf } from "../load/distributions.ts";
import type { TimelinePoint } from "../load/tally.ts";
import { awaitBackgroundWork, ownActivity } from "./background-work.ts";
import type { EngineStep, StepContext, StepResult } from "./step.ts";

/** How often the store's size is overwritten, unless `seconds` asks for more. */
const TURNOVERS = 4;
/** So the past revisions reach a quarter of the live records. */
const COMPACTIONS_PER_TURNOVER = 4;

/**
 * What a member does to its engine for months: an overwrite of a key appends a revision, and a
 * compaction later deletes the revision that it replaced. The time runs until the engine's
 * background work has ended and the store is closed, so putting work off gains nothing.
 */
export const STEADY_STATE: EngineStep = {
  name: "steady",
  title: `overwrites and compactions, until the store has turned over ${TURNOVERS} times`,
  startsAnew: true,
  run: runSteadyState,
};

async function runSteadyState(context: StepContext): Promise<StepResult> {
  const { store, keyCount, commitRecords } = context;
  await store.fill(keyCount, commitRecords);
  await awaitBackgroundWork();
  const writeAmplification = store.meterWrites();
  const [startMs, before] = [nodeClock.nowMs(), ownActivity()];
  const { timeline, latenciesMs, peakBytes } = await turnOver(context);
  const foregroundMs = nodeClock.nowMs() - startMs;
  const backgroundMs = (await awaitBackgroundWork()) + (await store.close());
  const ms = foregroundMs + backgroundMs;
  const cpuSeconds = (ownActivity().cpuMs - before.cpuMs) / 1000;
  for (const atMs of [foregroundMs, ms]) timeline.push(pointOf(atMs, 0));
  const result = { unit: "overwrites", count: store.revisions - keyCount, ms, cpuSeconds };
  if (!context.engine.capabilities.persistent) {
    return { ...result, timeline, latenciesMs, figures: { backgroundMs } };
  }
  // An engine may leave its log to the next start, whose writes therefore count.
  await store.reopen();
  await store.scan();
  await store.close();
  const liveBytes = keyCount * store.recordBytes;
  const storeBytes = store.diskBytes();
  const figures = {
    backgroundMs,
    spaceAmplification: storeBytes / liveBytes,
    peakSpaceAmplification: Math.max(peakBytes, storeBytes) / liveBytes,
  };
  return {
    ...result,
    timeline,
    latenciesMs,
    figures,
    storeBytes,
    writeAmplification: writeAmplification(),
  };
}

async function turnOver(context: StepContext) {
  const { store, keyCount, commitRecords, seconds } = context;
  const [prng, pick] = [createPrng(context.seed), pickerOf(context.distribution, keyCount)];
  const revisionOfKey = Uint32Array.from({ length: keyCount }, (_, key) => key);
  const overwrites = Math.ceil(keyCount / COMPACTIONS_PER_TURNOVER);
  const timeline: TimelinePoint[] = [];
  const latenciesMs: number[] = [];
  const startMs = nodeClock.nowMs();
  let peakBytes = 0;
  const isEarly = (): boolean => nodeClock.nowMs() < startMs + seconds * 1000;
  for (let cycle = 0; cycle < TURNOVERS * COMPACTIONS_PER_TURNOVER || isEarly(); cycle++) {
    const fromMs = nodeClock.nowMs() - startMs;
    const replaced = Uint32Array.from({ length: overwrites }, (_, i) => {
      const key = pick(prng, keyCount, 1);
      const old = revisionOfKey[key]!;
      revisionOfKey[key] = store.revisions + i;
      return old;
    }).sort();
    for (const ms of await store.fill(overwrites, commitRecords)) latenciesMs.push(ms);
    peakBytes = Math.max(peakBytes, store.diskBytes());
    for (const ms of await store.remove(replaced)) latenciesMs.push(ms);
    peakBytes = Math.max(peakBytes, store.diskBytes());
    const toMs = nodeClock.nowMs() - startMs;
    const ratePerSecond = (1000 * overwrites) / (toMs - fromMs);
    timeline.push(pointOf(fromMs, ratePerSecond), pointOf(toMs, ratePerSecond));
  }
  // This checks a volatile engine too, which is not opened again.
  store.readRandom(1000);
  return { timeline, latenciesMs, peakBytes };
}

function pointOf(atMs: number, ratePerSecond: number): TimelinePoint {
  return { atMs: Math.round(atMs), ratePerSecond: Math.round(ratePerSecond), p50Us: 0, p99Us: 0 };
}
