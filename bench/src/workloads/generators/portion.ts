import type { Team } from "../workload.ts";

/** The one process of a load that is not split. */
export const ALONE: Team = { index: 0, size: 1, meet: () => Promise.resolve() };

/**
 * How many of `whole` things go to member `index` of a team of `size`; the first members take the
 * remainder.
 */
export function portionOf(whole: number, { index, size }: Pick<Team, "index" | "size">): number {
  return Math.floor(whole / size) + (index < whole % size ? 1 : 0);
}
