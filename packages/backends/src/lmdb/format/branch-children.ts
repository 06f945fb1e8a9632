export interface KeyRange {
  /** Inclusive and exclusive; undefined means no bound. */
  readonly start: Buffer | undefined;
  readonly end: Buffer | undefined;
}

export interface Bounds {
  /** The child's key bounds: `low` is inclusive, `high` exclusive. */
  readonly low: Buffer | undefined;
  readonly high: Buffer | undefined;
}

/** A page below a branch. */
export interface Child extends Bounds {
  readonly number: number;
}

/**
 * The children that can hold keys of a range.
 * @param margin extra children on each side: a corrupt branch key shows only in a neighbour
 */
export function childrenOf(
  { start, end }: KeyRange,
  all: readonly Child[],
  margin: number,
): readonly Child[] {
  const below = all.filter(({ high }) => start && high && high.compare(start) <= 0).length;
  const above = all.filter(({ low }) => end && low && low.compare(end) >= 0).length;
  return all.slice(Math.max(0, below - margin), all.length - above + margin);
}
