// Kvorum takes the members from the database, as etcd 3.7 does. Older releases take Raft's
// configuration from the last snapshot and the log, and their databases are known to keep removed
// members (fixed in 3.5.26) and promoted learners. A wrong voter changes the quorum.
import { hexId } from "@kvorum/base";
import type { SnapMembership } from "../../data-dir/snap-files/membership-json.ts";
import { changeMembers } from "../../replication/membership/change-members.ts";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";
import { eventsOf, type LogSummary } from "./log-summary.ts";
import { emptyCluster, type StoreState } from "./store-state.ts";

export interface MembershipRecords {
  readonly store: StoreState;
  readonly log: LogSummary;
  /** From the .snap file of the log's start; undefined if there is none. */
  readonly snap: SnapMembership | undefined;
  readonly learnersMax: number;
}

/** Describes the first member on which database and log disagree; undefined if there is none. */
export function membershipDifference(records: MembershipRecords): string | undefined {
  const stored = records.store.cluster;
  const logged = replayMembers(records);
  for (const { id } of [...stored.members(), ...logged.members()]) {
    const inLog = logged.member(id);
    // Without the .snap file, the URLs of the snapshot's members are unknown.
    const withUrls = inLog !== undefined && inLog.peerUrls.length > 0;
    const [left, right] = [stored.member(id), inLog].map((member) => roleOf(member, { withUrls }));
    if (left === right) continue;
    return `member ${hexId(id)} is ${left} in the database, but ${right} by the log`;
  }
  return undefined;
}

/** The members at the store's index, by the log alone. */
function replayMembers({ store, log, snap, learnersMax }: MembershipRecords): Cluster {
  const cluster = emptyCluster();
  for (const id of snap?.removed ?? []) cluster.remove(id);
  const { confState } = log.start;
  if (confState === undefined) for (const member of snap?.members ?? []) cluster.put(member);
  for (const id of confState === undefined ? [] : [...confState.voters, ...confState.learners]) {
    const peerUrls = snap?.members.find((member) => member.id === id)?.peerUrls ?? [];
    const isLearner = confState?.learners.includes(id) === true;
    cluster.put({ id, peerUrls, isLearner, name: "", clientUrls: [] });
  }
  for (const { index, change } of eventsOf(log, "confChange")) {
    if (index <= store.position.index) changeMembers(cluster, change, learnersMax);
  }
  return cluster;
}

function roleOf(member: ClusterMember | undefined, { withUrls }: { withUrls: boolean }): string {
  if (member === undefined) return "absent";
  const role = member.isLearner ? "a learner" : "a voter";
  return withUrls ? `${role} at ${member.peerUrls.toSorted().join(",")}` : role;
}
