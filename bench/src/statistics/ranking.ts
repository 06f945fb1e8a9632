import { median } from "./median.js";
import { pairedRatio, type Samples, verdictOf } from "./paired-ratio.js";

/** Who leads in one measure. */
export interface Ranking {
  /** The contender with the best median. */
  readonly top: string | undefined;
  /**
   * `top` and those that are not clearly behind it, in the order given. Empty if that would be all
   * of them: then there is no winner.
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
    return { top: undefined, winners: [], isTested: false };
  }
  const verdicts = measured.map(([name, samples]) => ({
    name,
    verdict: name === top[0] ? undefined : verdictOf(pairedRatio(samples, top[1]), direction),
  }));
  const level = verdicts.filter(({ verdict }) => verdict !== "worse").map(({ name }) => name);
  return {
    top: top[0],
    winners: level.length < measured.length ? level : [],
    isTested: verdicts.some(({ verdict }) => verdict !== undefined && verdict !== "untested"),
  };
}
