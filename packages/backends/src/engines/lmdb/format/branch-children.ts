export interface KeyRange {
  /** `start` is inclusive and `end` is exclusive. Undefined means no bound. */
  readonly start: Buffer | undefined;
  readonly end: Buffer | undefined;
}

export interface Bounds {
  /** The child's key bounds: `low` is inclusive, `high` exclusive. */
  readonly low: Buffer | undefined;
  readonly high: Buffer | undefined;
}

/** A child page of a branch page, with the bounds that the branch gives its keys. */
export interface Child extends Bounds {
  readonly number: number;
}

/**
 * Selects the children that can hold keys of a range.
 * @param margin how many extra children to include on each side. If a branch's key is corrupt, a
 *   wanted record may lie in a neighbouring child, and only reading that child reveals it.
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
