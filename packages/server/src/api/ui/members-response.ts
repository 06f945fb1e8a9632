import { apiErrorText, encodeMessage, etcdserverpb } from "@kvorum/api";
import { messageOf, rethrowInvariant } from "@kvorum/base";
import type { MemberReport, MemberStatus, MembersResponse } from "@kvorum/ui/host-api";
import { alarmsOf, isAlarm } from "./alarms.ts";
import type { Asker, ClusterAccess, MemberAccess } from "./cluster-access.ts";
import { type Figures, readFigures } from "./figures.ts";
import { listMembers } from "./member-list.ts";
import { statusOfOther } from "./status-of.ts";

/** What is known of one member; a text says why something could not be read. */
interface Found {
  readonly member: etcdserverpb.Member;
  readonly status: etcdserverpb.StatusResponse | string;
  readonly figures: Figures | string;
  /** Why a linearizable read on this member failed; undefined if it worked. */
  readonly readProblem: string | undefined;
}

/** Asks all members about themselves, in parallel. @throws ApiError when the list can't be read */
export async function readMembers(cluster: ClusterAccess, asker: Asker): Promise<MembersResponse> {
  const { clusterId, members } = await listMembers(cluster, asker);
  const found = await Promise.all(members.map((member) => readMember(cluster, asker, member)));
  const leader = leaderOf(found);
  return {
    clusterId: String(clusterId),
    members: found.map((one) => memberReport(one, leader)),
    alarms: alarmsOf(
      found.flatMap(({ status }) => (typeof status === "string" ? [] : status.errors)),
    ),
  };
}

async function readMember(
  cluster: ClusterAccess,
  asker: Asker,
  member: etcdserverpb.Member,
): Promise<Found> {
  if (member.clientURLs.length === 0) {
    const reason = "it has published no client URL: it has not started yet, or has no listener";
    return { member, status: reason, figures: reason, readProblem: reason };
  }
  const access = await orReason(cluster.member(member, asker));
  if (typeof access === "string") {
    const figures = (await figuresWhileRepairing(cluster, member)) ?? access;
    return { member, status: access, figures, readProblem: access };
  }
  const [status, figures, readProblem] = await Promise.all([
    orReason(statusOfOther(access, asker)),
    orReason(access.metrics().then(readFigures)),
    // A learner serves nobody but the leader.
    member.isLearner ? undefined : orReason(readThrough(access, asker)),
  ]);
  return { member, status, figures, readProblem };
}

/** A member that repairs its store serves its metrics, but can't yet say which member it is. */
async function figuresWhileRepairing(
  cluster: ClusterAccess,
  member: etcdserverpb.Member,
): Promise<Figures | undefined> {
  const figures = await orReason(cluster.publishedMetrics(member).then(readFigures));
  return typeof figures === "string" || figures.integrity.repairing === null ? undefined : figures;
}

/**
 * A linearizable MemberList needs a quorum, like the Range of `etcdctl endpoint health`. Unlike a
 * Range it is in none of the request metrics that the console plots. etcd 3.4 ignores the flag;
 * there a lost quorum shows as "no leader" in the status.
 */
async function readThrough(access: MemberAccess, asker: Asker): Promise<undefined> {
  const { MemberListRequest, MemberListResponse } = etcdserverpb;
  const request = encodeMessage(MemberListRequest, { linearizable: true });
  try {
    await access.ask(asker, "/etcdserverpb.Cluster/MemberList", request, MemberListResponse);
  } catch (error) {
    // A member checks the caller only after the read, so these refusals show that it works.
    const refusals = [apiErrorText("permissionDenied"), apiErrorText("invalidAuthToken")];
    if (!refusals.includes(messageOf(error))) throw error;
  }
}

function orReason<Value>(promise: Promise<Value>): Promise<Value | string> {
  return promise.catch((error: unknown) => {
    rethrowInvariant(error);
    return messageOf(error);
  });
}

/** Who leads, by the word of the member that has seen the newest term; 0n: nobody. */
function leaderOf(found: readonly Found[]): bigint {
  let [leader, newestTerm] = [0n, -1];
  for (const { status } of found) {
    if (typeof status === "string" || status.raftTerm < newestTerm) continue;
    if (status.raftTerm > newestTerm || status.leader !== 0n) leader = status.leader;
    newestTerm = status.raftTerm;
  }
  return leader;
}

function memberReport({ member, status, figures, readProblem }: Found, leader: bigint) {
  const isResponding = typeof status !== "string";
  const errors = isResponding ? status.errors.filter((error) => !isAlarm(error)) : [status];
  const problem = readProblem ?? errors[0] ?? null;
  const report: MemberReport = {
    id: String(member.ID),
    name: member.name,
    peerUrls: member.peerURLs,
    clientUrls: member.clientURLs,
    isLearner: member.isLearner,
    isLeader: member.ID === leader,
    engine: typeof figures === "string" ? null : figures.engine,
    backup: typeof figures === "string" ? null : figures.backup,
    integrity: typeof figures === "string" ? null : figures.integrity,
    isHealthy: problem === null,
    problem: problem ?? (typeof figures === "string" ? figures : null),
    status: isResponding ? memberStatus(status, figures) : null,
  };
  return report;
}

function memberStatus(status: etcdserverpb.StatusResponse, figures: Figures | string) {
  const known = typeof figures === "string" ? undefined : figures;
  // Only etcd 3.6 and later report the quota in the status. A negative value means no quota.
  const quotaBytes = status.dbSizeQuota || (known?.quotaBytes ?? 0);
  const report: MemberStatus = {
    version: status.version,
    sizeBytes: status.dbSize,
    sizeInUseBytes: status.dbSizeInUse,
    quotaBytes: quotaBytes > 0 ? quotaBytes : null,
    revision: status.header?.revision ?? 0,
    term: status.raftTerm,
    committedIndex: status.raftIndex,
    appliedIndex: status.raftAppliedIndex,
    isDefragmenting: known?.isDefragmenting ?? null,
    defragmentation: known?.defragmentation ?? null,
  };
  return report;
}
