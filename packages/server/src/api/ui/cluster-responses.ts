// What the console asks about the cluster as a whole.

import { ApiError, apiErrorName, encodeMessage, etcdserverpb, kvorumpb } from "@kvorum/api";
import { rethrowInvariant, utf8 } from "@kvorum/base";
import { Status } from "@kvorum/grpc";
import type { DiagnosticsResponse, SummaryResponse } from "@kvorum/ui/host-api";
import { alarmsOf } from "./alarms.ts";
import type { Asker, ClusterAccess } from "./cluster-access.ts";
import { listMembers } from "./member-list.ts";
import { statusOf } from "./status-of.ts";

/** Errors that only a cluster with authentication enabled returns. */
const REFUSALS_OF_USERS = new Set(["userEmpty", "permissionDenied", "invalidAuthToken"]);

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

/**
 * Finds a member that serves Diagnostics, which etcd and older versions of Kvorum don't.
 * @throws ApiError when no member responds at all
 */
export async function findDiagnostics(
  cluster: ClusterAccess,
  asker: Asker,
): Promise<DiagnosticsResponse> {
  const { members } = await listMembers(cluster, asker);
  const probes = members.map(async (member) => {
    const access = await cluster.member(member, asker);
    const path = "/kvorumpb.Diagnostics/RevisionTimes";
    await access.ask(asker, path, new Uint8Array(0), kvorumpb.RevisionTimesResponse);
    return { memberId: String(member.ID) };
  });
  return Promise.any(probes).catch(({ errors }: AggregateError) => {
    const unexpected = errors.filter((error) => !(error instanceof ApiError));
    if (unexpected.length > 0) throw unexpected[0];
    // etcd's grpc-proxy lists itself without an id, and relays etcd's services only.
    const isProxy = members.every(({ ID }) => ID === 0n);
    if (isProxy || errors.some(({ code }: ApiError) => code === Status.UNIMPLEMENTED)) {
      return { memberId: null };
    }
    throw errors[0];
  });
}

/** Whether authentication is enabled; null if that can't be determined. */
export async function readAuthState(cluster: ClusterAccess, asker: Asker): Promise<boolean | null> {
  const { AuthStatusRequest, AuthStatusResponse, RangeRequest, RangeResponse } = etcdserverpb;
  try {
    const request = encodeMessage(AuthStatusRequest, {});
    const path = "/etcdserverpb.Auth/AuthStatus";
    return (await cluster.ask(asker, path, request, AuthStatusResponse)).enabled;
  } catch (error) {
    rethrowInvariant(error);
    if (!(error instanceof ApiError)) throw error;
    if (error.code !== Status.UNIMPLEMENTED) return isOfUsers(error) || null;
  }
  // etcd before 3.5 has no AuthStatus, so try an anonymous read: it is refused if auth is on.
  const empty = RangeRequest.decode(new Uint8Array(0));
  const request = encodeMessage(RangeRequest, { ...empty, key: utf8("health") });
  const nobody = { get: () => "", getAll: () => [""] };
  try {
    const path = "/etcdserverpb.KV/Range";
    await cluster.ask({ ...asker, metadata: nobody }, path, request, RangeResponse);
    return false;
  } catch (error) {
    rethrowInvariant(error);
    return isOfUsers(error) || null;
  }
}

function isOfUsers(error: unknown): boolean {
  const name = error instanceof ApiError ? apiErrorName(error.message) : undefined;
  return name !== undefined && REFUSALS_OF_USERS.has(name);
}
