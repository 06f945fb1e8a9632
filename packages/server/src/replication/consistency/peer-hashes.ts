import { type ClusterId, hexId, type MainRevision, type MemberId, messageOf } from "@kvorum/base";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import type { HashKvResult, PeerClient } from "../peer/peer-client.ts";

/** What another member returned when it was asked for the hash of a revision. */
export interface PeerHash {
  readonly id: MemberId;
  readonly peerUrls: readonly string[];
  /** Its kind is also "failed" if the member did not respond at all. */
  readonly response: HashKvResult;
}

/** Limits how long the other members may take to respond. */
export interface Patience {
  /** Time that is added to the usual timeout. */
  readonly extraMs?: number;
  /** Aborts the requests in flight, whose responses are then "failed". */
  readonly signal?: AbortSignal | undefined;
}

/** Asks every other member for its hash of a revision; never throws. */
export type AskPeerHashes = (
  revision: MainRevision,
  patience?: Patience,
) => Promise<readonly PeerHash[]>;

/** `AskPeerHashes` over /members/hashkv. Asks all members in parallel, each one's URLs in order. */
export function askPeerHashes(options: {
  readonly id: MemberId;
  readonly clusterId: ClusterId;
  readonly members: () => readonly ClusterMember[];
  readonly peerClient: Pick<PeerClient, "hashKv">;
  /** The timeout of the request to each URL. */
  readonly timeoutMs: number;
  readonly logger: Logger;
}): AskPeerHashes {
  const { id, clusterId, members, peerClient, logger } = options;
  const ask = async (
    peer: ClusterMember,
    revision: MainRevision,
    { extraMs = 0, signal }: Patience,
  ): Promise<PeerHash> => {
    const timeoutMs = options.timeoutMs + Math.ceil(extraMs);
    let response: HashKvResult = { kind: "failed", reason: "no peer URL" };
    for (const url of peer.peerUrls) {
      try {
        response = await peerClient.hashKv({ url, timeoutMs, signal }, { clusterId, revision });
      } catch (error) {
        response = { kind: "failed", reason: messageOf(error) };
      }
      if (response.kind === "hash" || signal?.aborted) break;
      logger.warn("failed hash kv request", {
        "local-member-id": hexId(id),
        "requested-revision": revision,
        "remote-peer-endpoint": url,
        error: response.kind === "failed" ? response.reason : response.kind,
      });
    }
    return { id: peer.id, peerUrls: peer.peerUrls, response };
  };
  return (revision, patience = {}) => {
    const others = members().filter((peer) => peer.id !== id && peer.peerUrls.length > 0);
    return Promise.all(others.map((peer) => ask(peer, revision, patience)));
  };
}
