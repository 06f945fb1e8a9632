import { encodeMessage, etcdserverpb } from "@kvorum/api";
import type { Asker, ClusterAccess } from "./cluster-access.ts";

export interface MemberList {
  readonly clusterId: bigint;
  /** In the order of their names. */
  readonly members: readonly etcdserverpb.Member[];
}

/**
 * The queried member's own list, since the web console must show it even without a leader.
 * @throws ApiError
 */
export async function listMembers(cluster: ClusterAccess, asker: Asker): Promise<MemberList> {
  const { MemberListRequest, MemberListResponse } = etcdserverpb;
  const request = encodeMessage(MemberListRequest, { linearizable: false });
  const path = "/etcdserverpb.Cluster/MemberList";
  const { header, members } = await cluster.ask(asker, path, request, MemberListResponse);
  const named = members.map((member) => [`${member.name}\0${member.ID}`, member] as const);
  named.sort(([left], [right]) => (left < right ? -1 : 1));
  return { clusterId: header?.clusterId ?? 0n, members: named.map(([, member]) => member) };
}
