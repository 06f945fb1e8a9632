import type { Sample, SamplesResponse } from "../host-api.ts";

export interface MemberCurve {
  readonly id: string;
  readonly name: string;
  readonly engine: string | null;
  /** Oldest first. */
  readonly samples: readonly Sample[];
  /** The newest sample; undefined if the member has missed the latest readings. */
  readonly current: Sample | undefined;
}

const SHOWN_MS = 15 * 60_000;

/** Adds a response's samples to those that are known, and drops what is too old to be shown. */
export function mergeSamples(
  known: readonly MemberCurve[],
  response: SamplesResponse,
): readonly MemberCurve[] {
  return response.members.map(({ id, name, engine, problem, samples }) => {
    const before = known.find((curve) => curve.id === id)?.samples ?? [];
    const lastMs = before.at(-1)?.timeMs ?? 0;
    const all = [...before, ...samples.filter(({ timeMs }) => timeMs > lastMs)];
    const recent = all.filter(({ timeMs }) => timeMs > response.timeMs - SHOWN_MS);
    const sinceMs = response.timeMs - 2 * response.intervalMs;
    const current = recent.findLast(({ timeMs }) => problem === null && timeMs >= sinceMs);
    return { id, name, engine, samples: recent, current };
  });
}

/** Times in seconds, then a row of values for each member; null where one is not known. */
export type PlotRows = readonly [number[], ...(number | null)[][]];

/**
 * Aligns the members' samples on common times. Each is stamped when its member responded, so the
 * samples of one interval are grouped.
 */
export function plotRows(
  curves: readonly MemberCurve[],
  intervalMs: number,
  valueIn: (sample: Sample) => number | null,
): PlotRows {
  const slotOf = ({ timeMs }: Sample) => Math.round(timeMs / intervalMs);
  const slots = curves.flatMap(({ samples }) => samples.map(slotOf));
  if (slots.length === 0) return [[], ...curves.map(() => [])];
  const first = slots.reduce((a, b) => Math.min(a, b));
  const length = slots.reduce((a, b) => Math.max(a, b)) - first + 1;
  const times = Array.from({ length }, (_, i) => ((first + i) * intervalMs) / 1_000);
  const rows = curves.map(({ samples }) => {
    const row = new Array<number | null>(length).fill(null);
    for (const sample of samples) row[slotOf(sample) - first] = valueIn(sample);
    return row;
  });
  return [times, ...rows];
}
