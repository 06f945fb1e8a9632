import type { etcdserverpb } from "@kvorum/api";

const OF_ONE_MEMBER = /^\/etcdserverpb\.Maintenance\/(Status|Hash|HashKV|Snapshot|Defragment)$/;

/**
 * Whether a member without a leader should refuse the request at once, so that it fails over. False
 * for requests that a member answers alone, which are needed to rescue a cluster without a quorum.
 */
export function needsLeader(path: string, request: unknown): boolean {
  switch (path) {
    case "/etcdserverpb.KV/Range":
    case "/etcdserverpb.KV/RangeStream":
      return !(request as etcdserverpb.RangeRequest).serializable;
    case "/etcdserverpb.KV/Txn":
      return !isSerializable(request as etcdserverpb.TxnRequest);
    case "/etcdserverpb.Cluster/MemberList":
      return (request as etcdserverpb.MemberListRequest).linearizable;
    default:
      return !OF_ONE_MEMBER.test(path);
  }
}

/** Source: etcd, IsTxnSerializable. */
function isSerializable({ success, failure }: etcdserverpb.TxnRequest): boolean {
  return [...success, ...failure].every(
    ({ request }) => request?.$case === "requestRange" && request.value.serializable,
  );
}
