import { nodeClock } from "@kvorum/base/node";
import { BenchError } from "../../bench-error.ts";
import type { Distribution } from "../../load/distributions.ts";
import type { LoadOptions } from "../../load/load-options.ts";
import { type LoadResult, sumOfErrors } from "../../load/load-result.ts";
import type { Operation } from "../../load/operation.ts";
import { createSource, runCount, runLoad } from "../../load/session.ts";
import { runSliced } from "../../load/sliced-load.ts";
import { ALONE, portionOf } from "../generators/portion.ts";
import type { Workload, WorkloadContext } from "../workload.ts";
import { CALLS, type Call, type CallName, type MixSource } from "./calls.ts";
import type { Dataset } from "./dataset.ts";
import { Deletes } from "./deletes.ts";
import { primeReads, warmCache } from "./fill.ts";

/** A load of unary calls: a preset, or what a user writes as "put:30+range:70". */
export interface Mix {
  readonly name: string;
  readonly title: string;
  /** Each call is drawn by these weights. */
  readonly calls: Weights;
  /** `--distribution` overrides it. */
  readonly distribution?: Distribution;
  /** Replaces the load's own; `connections` is a limit for all processes together. */
  readonly width?: { readonly connections: number; readonly streams: number };
  /** Its calls take so long that few fit into a run. */
  readonly isSlow?: true;
  readonly isUncached?: true;
  readonly unit?: string;
}

type Weights = Readonly<Partial<Record<CallName, number>>>;

/** The calls that a user's mix may have. */
export const MIXABLE = Object.entries<Call>(CALLS).flatMap(([name, call]) =>
  call.standsAlone ? [] : name,
);

/** Reads "put:30+range:70". @throws BenchError "USAGE" */
export function parseMix(name: string): Mix {
  const refused = (remedy: string) => new BenchError("USAGE", `--workloads ${name}: ${remedy}`);
  const calls: Partial<Record<CallName, number>> = {};
  for (const part of name.split("+")) {
    const [, call = "", weight] = /^(.*):([1-9]\d{0,5})$/.exec(part) ?? [];
    if (!MIXABLE.includes(call)) {
      throw refused(`write a mix as put:30+range:70, with whole weights, of ${MIXABLE.join(", ")}`);
    }
    calls[call as CallName] = (calls[call as CallName] ?? 0) + Number(weight);
  }
  if (!name.includes("+")) throw refused("join the calls of a mix with +");
  // A key must be put for each one that is deleted, or the store would run empty.
  const puts = partsOf(calls).filter(({ writes }) => writes === "put");
  const surplus = (calls.delete ?? 0) - totalOf(puts);
  if (surplus > 0) {
    calls.delete! -= surplus / 2;
    calls.put = (calls.put ?? 0) + surplus / 2;
  }
  const total = totalOf(partsOf(calls));
  const shares = Object.entries(calls).map(
    ([call, weight]) => `${+((100 * weight) / total).toPrecision(3)} % ${call}`,
  );
  const note = surplus > 0 ? " (puts were added, to replace the deleted keys)" : "";
  return { name, title: shares.join(", ") + note, calls };
}

export function workloadOf(mix: Mix): Workload {
  const { name, title, width, isSlow = false, isUncached = false } = mix;
  const parts = partsOf(mix.calls);
  const isRead = parts.some(({ reads }) => reads);
  const isAlone = width?.connections === 1;
  // Several processes would insert and delete the same keys.
  const ownsKeys = parts.some(({ writes }) => writes === "insert" || writes === "delete");
  const takesRate = !isAlone && !isSlow;
  return {
    name,
    title,
    isRead,
    isWrite: parts.some(({ writes }) => writes),
    isUncached,
    needsFill: isRead || ownsKeys,
    // A snapshot's keys can't be chosen by a distribution.
    takesData: parts.length === 1 && parts[0]!.ofData !== undefined && !mix.distribution,
    takesRate,
    takesStreams: width === undefined,
    canSplit: !isAlone && !ownsKeys,
    ...(width && { connectionsMax: width.connections }),
    ...(isRead && (isAlone || !width) && { prepare: isUncached ? primeReads : warmCache }),
    run(context) {
      const { load, team = ALONE } = context;
      const connectionsMax = width ? Math.max(1, portionOf(width.connections, team)) : Infinity;
      const own = {
        connections: Math.min(load.connections, connectionsMax),
        streams: width?.streams ?? load.streams,
        ratePerSecond: takesRate ? load.ratePerSecond : undefined,
        distribution: load.distribution ?? mix.distribution,
      };
      return runMix(mix, { ...context, load: { ...load, ...own } });
    },
  };
}

/** Returns what chooses each call of a mix. */
export function chooserOf(calls: Weights, source: MixSource, data?: Dataset): () => Operation {
  const parts = partsOf(calls);
  const choosers = parts.map(
    ({ ofData, chooser }) => (ofData && data?.[ofData]) ?? chooser(source),
  );
  if (choosers.length === 1) return choosers[0]!;
  const bounds = parts.map((_, i) => totalOf(parts.slice(0, i + 1)));
  const total = totalOf(parts);
  return () => {
    const drawn = source.prng.float() * total;
    let i = 0;
    while (drawn >= bounds[i]!) i++;
    return choosers[i]!();
  };
}

async function runMix(mix: Mix, context: WorkloadContext): Promise<LoadResult> {
  const { load, data } = context;
  const source = createSource(load);
  const deletes = mix.calls.delete === undefined ? undefined : new Deletes(source);
  const choose = chooserOf(mix.calls, { ...source, deletes }, data);
  const measured = await (mix.isSlow ? runSlow : runLoad)(load, choose, context);
  const putBytes = measured.writes * load.keyBytes + source.values.writtenBytes;
  const result = { ...measured, unit: mix.unit ?? measured.unit, ...(!data && { putBytes }) };
  if (deletes === undefined) return result;
  const { keys, misses } = deletes.reads;
  return {
    ...result,
    figures: {
      deleteShare: deletes.count / result.total,
      ...(keys > 0 && { readMissShare: misses / keys }),
    },
    errors: sumOfErrors(result.errors, await deletes.restore(load)),
  };
}

/** At least so many slow calls are timed. */
const SLOW_CALLS_MIN = 16;

/**
 * Every call that was started counts. The measured time lasts until the last call has ended, and a
 * slow server gets extra time to serve enough calls for a meaningful median.
 */
async function runSlow(
  load: LoadOptions,
  choose: () => Operation,
  { yieldTurn }: WorkloadContext,
): Promise<LoadResult> {
  if (yieldTurn) return runSliced(load, choose, { yieldTurn, callsMin: SLOW_CALLS_MIN });
  const warmUp = await runCount(load, choose, load.connections);
  const untilMs = nodeClock.nowMs() + load.seconds * 1000;
  const result = await runCount(load, choose, SLOW_CALLS_MIN, untilMs);
  const total = result.total + warmUp.total;
  return { ...result, total, errors: sumOfErrors(warmUp.errors, result.errors) };
}

function partsOf(calls: Weights): (Call & { readonly weight: number })[] {
  return Object.entries(calls).map(([name, weight]) => ({ ...CALLS[name as CallName], weight }));
}

function totalOf(parts: readonly { readonly weight: number }[]): number {
  return parts.reduce((sum, { weight }) => sum + weight, 0);
}
