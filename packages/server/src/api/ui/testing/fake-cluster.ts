import {
  ApiError,
  apiError,
  type DecodableType,
  decodeMessage,
  type EncodableType,
  encodeMessage,
  etcdserverpb,
} from "@kvorum/api";
import { createInnerPeer } from "../../../shared/http/inner-peer.ts";
import type { Asker, ClusterAccess, MemberAccess } from "../cluster-access.ts";

export const asker: Asker = {
  metadata: { get: () => undefined, getAll: () => [] },
  peer: createInnerPeer("test"),
};

export interface FakeMember {
  readonly id: bigint;
  readonly name: string;
  /** Undefined: it does not respond. */
  readonly status?: Partial<etcdserverpb.StatusResponse>;
  readonly hasDiagnostics?: boolean;
  /** Its metrics, which may change from one question to the next. */
  readonly metrics?: () => string;
}

/** Responds from the list, all members but the first over "the network". */
export function fakeCluster(members: readonly FakeMember[]): ClusterAccess {
  const { MemberListResponse, StatusResponse } = etcdserverpb;
  const list = fill(MemberListResponse, {
    members: members.map(({ id, name }) => ({
      ID: id,
      name,
      peerURLs: [`http://${name}:2380`],
      isLearner: false,
      clientURLs: name === "" ? [] : [`http://${name}:2379`],
    })),
  });
  const ask = respondingWith({
    "/etcdserverpb.Cluster/MemberList": list,
    "/etcdserverpb.Maintenance/Status": fill(StatusResponse, members[0]?.status ?? {}),
  });
  return {
    ask,
    gateway: (_, response) => response.end("the cluster"),
    about: { kind: "member", endpoints: [], memberId: "1", user: null },
    async member({ ID }): Promise<MemberAccess> {
      const found = members.find(({ id }) => id === ID);
      if (found?.status === undefined) throw new ApiError(14, `${found?.name} does not respond`);
      return {
        ask: respondingWith({
          "/etcdserverpb.Maintenance/Status": fill(StatusResponse, found.status),
          "/etcdserverpb.Cluster/MemberList": list,
          ...(found.hasDiagnostics && { "/kvorumpb.Diagnostics/RevisionTimes": new Uint8Array(0) }),
        }),
        gateway: (request, response) => response.end(`${found.name} ${request.url}`),
        metrics: async () => found.metrics?.() ?? "",
      };
    },
    publishedMetrics: async ({ ID }) => members.find(({ id }) => id === ID)?.metrics?.() ?? "",
    close() {},
  };
}

function fill<Message>(
  type: DecodableType<Message> & EncodableType<Message>,
  part: Partial<Message>,
): Uint8Array {
  return encodeMessage(type, { ...decodeMessage(type, new Uint8Array(0)), ...part });
}

function respondingWith(responses: Readonly<Record<string, Uint8Array>>): ClusterAccess["ask"] {
  return async (_asker, path, _request, type) => {
    const encoded = responses[path];
    if (encoded === undefined && path.startsWith("/kvorumpb."))
      throw new ApiError(12, "unknown service");
    if (encoded === undefined) throw apiError("permissionDenied");
    return decodeMessage(type, encoded);
  };
}
