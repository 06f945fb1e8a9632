import { apiErrorText, etcdserverpb } from "@kvorum/api";
import { messageOf, rethrowInvariant } from "@kvorum/base";
import type { ApiAccess, Asker, MemberAccess } from "./cluster-access.ts";
import { readFigures } from "./figures.ts";

/** What the asked member says of itself. @throws ApiError */
export function statusOf(api: ApiAccess, asker: Asker): Promise<etcdserverpb.StatusResponse> {
  const path = "/etcdserverpb.Maintenance/Status";
  return api.ask(asker, path, new Uint8Array(0), etcdserverpb.StatusResponse);
}

/**
 * The status of a member other than the one that has accepted the asker's token. A restart makes a
 * member forget simple tokens, so its status may come from its metrics, which need none. They lack
 * the term and the alarms, and name no leader but the member itself.
 * @throws ApiError
 */
export async function statusOfOther(
  member: MemberAccess,
  asker: Asker,
): Promise<etcdserverpb.StatusResponse> {
  try {
    return await statusOf(member, asker);
  } catch (refusal) {
    if (messageOf(refusal) !== apiErrorText("invalidAuthToken")) throw refusal;
    const { status, sizeBytes } = await member.metrics().then(readFigures, (error: unknown) => {
      rethrowInvariant(error);
      throw refusal;
    });
    if (status === null) throw refusal;
    const { memberId, revision } = status;
    return {
      ...etcdserverpb.StatusResponse.decode(new Uint8Array(0)),
      header: { clusterId: 0n, memberId, revision, raftTerm: 0 },
      version: status.version,
      leader: status.isLeader ? memberId : 0n,
      dbSize: sizeBytes ?? 0,
      dbSizeInUse: status.sizeInUseBytes,
      raftIndex: status.committedIndex,
      raftAppliedIndex: status.appliedIndex,
    };
  }
}
