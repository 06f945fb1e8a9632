import { hexId, type MemberId } from "@kvorum/base";
import type { Labels, MetricFamily } from "./metric-family.ts";

/** The cluster as this member knows it; each is absent until the member has opened its store. */
export interface ClusterFacts {
  /** In hex. */
  readonly clusterId?: string | undefined;
  /** The other members. */
  readonly peers?: readonly Peer[] | undefined;
}

interface Peer {
  readonly id: MemberId;
  readonly name: string;
  readonly isLearner: boolean;
}

/**
 * The metrics by which the alerts and the dashboard tell clusters apart, and find members that
 * nobody scrapes. The labels avoid `cluster`, `name` and `role`: targets often have those, and
 * Prometheus would then rename ours. `Remote` is the label of etcd's metrics of peers.
 */
export function clusterFamilies(facts: () => ClusterFacts): MetricFamily[] {
  const family = (name: string, help: string, lines: () => Labels[]): MetricFamily => ({
    name,
    help,
    type: "gauge",
    samples: () => lines().map((labels) => ({ labels, value: 1 })),
  });
  return [
    family("kvorum_cluster_info", "1, labelled with the id of this member's cluster.", () => {
      const { clusterId } = facts();
      return clusterId === undefined ? [] : [{ raft_cluster: clusterId }];
    }),
    family(
      "kvorum_peer_info",
      "1 for each other member, a voter or a learner. The name is empty until it has started.",
      () =>
        (facts().peers ?? []).map(({ id, name, isLearner }) => ({
          Remote: hexId(id),
          peer_name: name,
          peer_role: isLearner ? "learner" : "voter",
        })),
    ),
  ];
}
