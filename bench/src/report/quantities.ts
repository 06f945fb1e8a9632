import { isEmpty, type RunRecord } from "../compare/run-record.ts";
import { type LatencySummary, SAMPLES_MIN } from "../load/latency-histogram.ts";
import { formatBytes, formatLatency, formatNumber, formatRatio } from "./format.ts";

/** Something that a run measured: how to read it from the run, and how to show it. */
export interface Quantity {
  /** Undefined where the run did not measure it. */
  readonly of: (run: RunRecord) => number | undefined;
  readonly format: (value: number) => string;
  /** False where more is better; less is, unless given. */
  readonly isLessBetter?: boolean;
  /** It is a ratio already, so comparing it with another server's says nothing. */
  readonly isShare?: true;
  /** Some machines can't measure it. Its row then says so, where others are left out. */
  readonly needsDisk?: true;
  /** Whether the run has too few samples for this figure. No other round may then stand for it. */
  readonly isTooShort?: (run: RunRecord) => boolean;
  /** What a table then says, if not "too few calls". */
  readonly tooShortText?: string;
}

/** A function of the run, or the name of one of its further figures. */
type Source = Quantity["of"] | string;

function unit(format: Quantity["format"], traits: Partial<Quantity> = {}) {
  return (source: Source): Quantity => ({
    of: typeof source === "string" ? (run) => run.result.figures[source] : source,
    format,
    ...traits,
  });
}

export const number = unit(formatNumber);
export const bytes = unit(formatBytes);
export const microseconds = unit(formatLatency);
export const milliseconds = unit((ms) => formatLatency(ms * 1000));
export const perSecond = unit((rate) => `${formatNumber(rate)}/s`, { isLessBetter: false });
export const times = unit(formatRatio, { isShare: true });

function latency(name: keyof LatencySummary, samplesMin = 1): Quantity {
  return {
    ...microseconds(({ result: { latency } }) =>
      latency.count < samplesMin ? undefined : latency[name],
    ),
    isTooShort: ({ result: { latency } }) => latency.count < samplesMin,
  };
}

/** A further figure that `p99Of` has made. Its NaN is null in a saved report. */
export function furtherP99(name: string): Quantity {
  return {
    ...microseconds(name),
    isTooShort: ({ result: { figures } }) => name in figures && !Number.isFinite(figures[name]),
  };
}

/** CPU time for each thing counted. It covers the warm-up, and so does the total. */
export function cpuEach(secondsOf: Quantity["of"]): Quantity {
  return microseconds((run) => ((secondsOf(run) ?? Number.NaN) * 1e6) / run.result.total);
}

export const RATE = perSecond((run) => (isEmpty(run) ? undefined : run.result.ratePerSecond));
/** For a table that names the unit elsewhere. */
export const BARE_RATE: Quantity = { ...RATE, format: formatNumber };
export const TIME = microseconds((run) => run.result.seconds * 1e6);
export const P50 = latency("p50Us");
export const P99 = latency("p99Us", SAMPLES_MIN.p99Us);
export const P999 = latency("p999Us", SAMPLES_MIN.p999Us);
export const LONGEST = latency("maxUs");
export const CPU = cpuEach((run) => run.cpuSeconds);
export const GENERATOR_CPU = number((run) => run.generatorCpuSeconds);
export const RSS = bytes((run) => run.rssBytes);
/** The record has 0 where the system does not tell. */
export const PEAK_MEMORY = bytes((run) => run.anonymousPeakBytes || undefined);
export const DISK = bytes((run) => run.diskBytes);
export const STORE = bytes((run) => run.storeBytes);
/** A faster server has taken more writes, so sizes compare only for each byte that was put. */
export const GROWTH: Quantity = {
  ...times(({ storeGrowthBytes = 0, putBytes }) =>
    putBytes && storeGrowthBytes > 0 ? storeGrowthBytes / putBytes : undefined,
  ),
  // The engine has reclaimed more than was put, or its size does not show so few bytes.
  isTooShort: ({ storeGrowthBytes = 0 }) => storeGrowthBytes <= 0,
  tooShortText: "no clear growth",
};
export const WRITTEN = number((run) => run.writeAmplification);

export const COLD = {
  rate: { ...RATE, needsDisk: true },
  p99: { ...P99, needsDisk: true },
  readBytes: { ...bytes("readBytesPerGet"), needsDisk: true },
} satisfies Record<string, Quantity>;
