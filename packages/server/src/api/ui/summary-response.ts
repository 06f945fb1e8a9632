import type { SummaryResponse } from "@kvorum/ui/host-api";
import { alarmsOf } from "./alarms.js";
import type { Asker, ClusterAccess } from "./cluster-access.js";
import { listMembers } from "./member-list.js";
import { statusOf } from "./status-of.js";

/** One member's status is enough, since every member knows all alarms. @throws ApiError */
export async function readSummary(cluster: ClusterAccess, asker: Asker): Promise<SummaryResponse> {
  const { header, errors, isLearner, leader } = await statusOf(cluster, asker);
  const alarms = alarmsOf(errors);
  // A learner refuses MemberList.
  const needsNames = alarms.length > 0 && !isLearner;
  const members = needsNames ? (await listMembers(cluster, asker)).members : [];
  return {
    hasLeader: leader !== 0n,
    revision: header?.revision ?? 0,
    alarms: alarms.map((alarm) => ({
      ...alarm,
      memberName: members.find(({ ID }) => String(ID) === alarm.memberId)?.name ?? "",
    })),
  };
}
