import type { MemberId } from "@kvorum/base";

/**
 * Whether `id` is the only voter. Its removal is refused when it is applied, since two members may
 * each propose their own removal while the other is still there. The entry stays in the log, so
 * whoever derives the members from the log must skip it too.
 */
export function isLastVoter(id: MemberId, voters: readonly { readonly id: MemberId }[]): boolean {
  return voters.length === 1 && voters[0]!.id === id;
}

/** The same, for a table of whether each member votes. */
export function isLastVoterOf(id: MemberId, isVoter: ReadonlyMap<MemberId, boolean>): boolean {
  return [...isVoter].every(([other, votes]) => votes === (other === id));
}
