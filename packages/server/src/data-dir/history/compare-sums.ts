import type { historypb } from "@kvorum/api";
import type { LogIndex, MemberId } from "@kvorum/base";

type Samples = readonly historypb.Sample[];

/**
 * The lowest sampled index at which two members have different sums; undefined if there is none.
 */
export function firstDifference(ours: Samples, theirs: Samples): LogIndex | undefined {
  const differing = ours.filter(({ index, sum }) => (sumAt(theirs, index) ?? sum) !== sum);
  return differing.length === 0 ? undefined : Math.min(...differing.map(({ index }) => index));
}

/**
 * Finds the lowest sampled index at which at least `quorum` members agree on a sum other than ours.
 */
export function findOutvote(
  ours: Samples,
  others: ReadonlyMap<MemberId, Samples>,
  quorum: number,
): { readonly index: LogIndex; readonly members: readonly MemberId[] } | undefined {
  for (const { index, sum } of ours.toSorted((left, right) => left.index - right.index)) {
    const votes = [...others].map(([id, samples]) => ({ id, sum: sumAt(samples, index) ?? sum }));
    for (const vote of votes.filter((each) => each.sum !== sum)) {
      const members = votes.filter((each) => each.sum === vote.sum).map(({ id }) => id);
      if (members.length >= quorum) return { index, members };
    }
  }
  return undefined;
}

function sumAt(samples: Samples, index: LogIndex): number | undefined {
  return samples.find((sample) => sample.index === index)?.sum;
}
