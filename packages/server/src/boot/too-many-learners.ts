import type { ClusterMember } from "../shared/cluster/cluster-member.ts";

/**
 * A message with cause and remedy if the cluster has more learners than this member allows; else
 * undefined. Such a member would refuse an addition that the others apply, and its member list
 * would differ from theirs.
 * Source: etcd ValidateMaxLearnerConfig, whose text the message begins with.
 */
export function tooManyLearners(
  members: readonly ClusterMember[],
  learnersMax: number,
): string | undefined {
  const count = members.filter(({ isLearner }) => isLearner).length;
  if (count <= learnersMax) return undefined;
  return (
    `membership: too many learner members in cluster: it has ${count}, and --max-learners is ` +
    `${learnersMax}; give every member the same --max-learners`
  );
}
