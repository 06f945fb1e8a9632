import { median } from "./median.ts";
import { pairedRatio, type Samples, verdictOf } from "./paired-ratio.ts";

/** Who leads in one measure. */
export interface Ranking {
  /** The contender with the best median. */
  readonly top: string | undefined;
  /** `top` and those that are not clearly behind it, in the order given. */
  readonly level: readonly string[];
  /**
   * Those of `level` that clearly beat everyone outside it, so that noise alone makes no winner.
   * Empty if all are level.
   */
  readonly winners: readonly string[];
  /** False if no two contenders share two rounds, so that no difference could be tested. */
  readonly isTested: boolean;
}

/** Ranks contenders by name; those without samples take no part. */
export function rank(
  contenders: ReadonlyMap<string, Samples>,
  direction: { readonly isLessBetter: boolean },
): Ranking {
  const measured = [...contenders].filter(([, samples]) => samples.size > 0);
  const score = (samples: Samples): number =>
    median([...samples.values()]) * (direction.isLessBetter ? -1 : 1);
  const [top] = measured.toSorted(([, a], [, b]) => score(b) - score(a));
  if (top === undefined || measured.length < 2) {
    return { top: undefined, level: measured.map(([name]) => name), winners: [], isTested: false };
  }
  const verdict = (samples: Samples, other: Samples) =>
    verdictOf(pairedRatio(samples, other), direction);
  const behind = measured.filter(([, samples]) => verdict(samples, top[1]) === "worse");
  const level = measured.filter((one) => !behind.includes(one));
  const beatsTheRest = (samples: Samples): boolean =>
    behind.length > 0 && behind.every(([, other]) => verdict(other, samples) === "worse");
  return {
    top: top[0],
    level: level.map(([name]) => name),
    winners: level.filter(([, samples]) => beatsTheRest(samples)).map(([name]) => name),
    isTested: measured.some((one) => one !== top && verdict(one[1], top[1]) !== "untested"),
  };
}
