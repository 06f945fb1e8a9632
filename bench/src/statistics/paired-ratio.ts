/** One value for each round in which it was measured, by the round's number. */
export type Samples = ReadonlyMap<number, number>;

/** How one server's values compare with another's over the rounds. */
export interface Ratio {
  /** The geometric mean of the rounds' ratios. */
  readonly value: number;
  /** Its 95 % confidence interval; undefined after one round, which says nothing about noise. */
  readonly interval: { readonly low: number; readonly high: number } | undefined;
}

/**
 * What a ratio allows one to say. "unclear" means that its interval includes 1, "undecided" that it
 * is also too wide to rule out a large difference, and "untested" that it has no interval.
 */
export type Verdict = "better" | "worse" | "unclear" | "undecided" | "untested";

/** An interval that includes 1 and whose ends are further apart than this factor tells nothing. */
const INTERVAL_FACTOR_MAX = 10;

/**
 * Added to each side of an interval. A few rounds can agree by chance, and a table has dozens of
 * ratios, so a bare 95 % interval would mark some difference in most tables of equal servers.
 */
const MARGIN = 1.05;

/** Quantile 0.975 of Student's t distribution, for 1 to 20 degrees of freedom. */
const T_QUANTILES = [
  12.706, 4.303, 3.182, 2.776, 2.571, 2.447, 2.365, 2.306, 2.262, 2.228, 2.201, 2.179, 2.16, 2.145,
  2.131, 2.12, 2.11, 2.101, 2.093, 2.086,
];

/**
 * Divides round by round, so that whatever slowed both runs of a round cancels out.
 * @returns undefined if no round has a value of both, with the reference's above 0
 */
export function pairedRatio(samples: Samples, reference: Samples): Ratio | undefined {
  const ratios = [...samples].map(([round, value]) => value / (reference.get(round) ?? Number.NaN));
  return meanRatio(ratios.filter(Number.isFinite));
}

/** A t interval of the logarithms, in which half as fast and twice as fast weigh the same. */
export function meanRatio(ratios: readonly number[]): Ratio | undefined {
  const count = ratios.length;
  if (count === 0) return undefined;
  if (count === 1) return { value: ratios[0]!, interval: undefined };
  // A run in which no call ended has a rate of 0, which has no logarithm.
  if (ratios.includes(0)) {
    return { value: 0, interval: { low: 0, high: Math.max(...ratios) * MARGIN } };
  }
  const { mean, meanVariance } = logMean(ratios);
  return ratioAround(mean, { variance: meanVariance, freedom: count - 1 });
}

/**
 * Compares the rounds of two separate runs, which can't be paired: Welch's t interval of the
 * logarithms.
 * @returns undefined unless both have a value above 0
 */
export function unpairedRatio(
  after: readonly number[],
  before: readonly number[],
): Ratio | undefined {
  const sides = [after, before].map((values) => logMean(values.filter((value) => value > 0)));
  const difference = sides[0]!.mean - sides[1]!.mean;
  if (Number.isNaN(difference)) return undefined;
  if (sides.some(({ count }) => count < 2))
    return { value: Math.exp(difference), interval: undefined };
  const variance = sides[0]!.meanVariance + sides[1]!.meanVariance;
  const weights = sides.map(({ meanVariance, count }) => meanVariance ** 2 / (count - 1));
  const freedom = Math.round(variance ** 2 / (weights[0]! + weights[1]!)) || 1;
  return ratioAround(difference, { variance, freedom });
}

/** The mean of the logarithms, and the variance of that mean. */
function logMean(values: readonly number[]) {
  const count = values.length;
  const logs = values.map(Math.log);
  const mean = logs.reduce((sum, log) => sum + log, 0) / count;
  const variance = logs.reduce((sum, log) => sum + (log - mean) ** 2, 0) / (count - 1);
  return { count, mean, meanVariance: variance / count };
}

function ratioAround(
  log: number,
  { variance, freedom }: { variance: number; freedom: number },
): Ratio {
  // Beyond the table its last quantile makes an interval at most 7 % too wide.
  const quantile = T_QUANTILES[Math.min(freedom, T_QUANTILES.length) - 1]!;
  const factor = Math.exp(quantile * Math.sqrt(variance)) * MARGIN;
  const value = Math.exp(log);
  return { value, interval: { low: value / factor, high: value * factor } };
}

/** A difference is clear only if the interval excludes 1. */
export function verdictOf(
  ratio: Ratio | undefined,
  { isLessBetter }: { readonly isLessBetter: boolean },
): Verdict {
  if (ratio?.interval === undefined) return "untested";
  const { low, high } = ratio.interval;
  if (low <= 1 && high >= 1) return high > INTERVAL_FACTOR_MAX * low ? "undecided" : "unclear";
  return low > 1 === isLessBetter ? "worse" : "better";
}
