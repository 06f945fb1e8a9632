import { apiErrorText, etcdserverpb } from "@kvorum/api";
import type { RawNode } from "@kvorum/raft";
import type { StatusFacts } from "../../api/rpc/maintenance.ts";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import { etcdVersion } from "../../shared/config/version.ts";
import type { AlarmName } from "../../shared/http/node-health.ts";
import type { ApplyLoop } from "../../state-machine/apply/apply-loop.ts";
import type { Quota } from "../../state-machine/quota.ts";
import type { Alarms } from "../../state-machine/store/alarms.ts";

/** What Maintenance.Status says of this member. */
export function statusFacts(from: {
  readonly node: RawNode;
  readonly applyLoop: ApplyLoop;
  readonly alarms: Alarms;
  readonly cluster: Cluster;
  readonly quota: Quota;
  readonly size: { readonly sizeBytes: number; readonly sizeInUseBytes: number };
  readonly storageVersion: string;
}): StatusFacts {
  const { node, applyLoop, alarms, cluster, quota, size } = from;
  return {
    version: etcdVersion,
    // An engine may estimate its sizes, but the message's fields are integers.
    dbSize: Math.round(size.sizeBytes),
    leader: node.leader,
    raftIndex: node.committedIndex,
    raftTerm: applyLoop.appliedTerm,
    raftAppliedIndex: applyLoop.appliedIndex,
    errors: [
      ...(node.leader === 0n ? [apiErrorText("noLeader")] : []),
      ...alarms
        .list()
        .map(({ memberID, alarm }) => `memberID:${memberID} alarm:${alarmName(alarm)}`),
    ],
    dbSizeInUse: Math.round(size.sizeInUseBytes),
    isLearner: node.isLearner,
    storageVersion: from.storageVersion,
    dbSizeQuota: quota.quotaBytes,
    downgradeInfo: cluster.downgrade,
  };
}

export function alarmName(alarm: etcdserverpb.AlarmType): AlarmName {
  switch (alarm) {
    case etcdserverpb.AlarmType.NOSPACE:
      return "NOSPACE";
    case etcdserverpb.AlarmType.CORRUPT:
      return "CORRUPT";
    default:
      return "UNKNOWN";
  }
}
