import { ApiError, kvorumpb } from "@kvorum/api";
import { Status } from "@kvorum/grpc";
import type { DiagnosticsResponse } from "@kvorum/ui/host-api";
import type { Asker, ClusterAccess } from "./cluster-access.js";
import { listMembers } from "./member-list.js";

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
