import { InternalRaftRequest } from "../gen/raft_internal.ts";
import { WireError, WireReader } from "./wire-reader.ts";

/** Fields 1 to 4 of etcd's `Request` of v2. */
const Tag = { id: 0x08, method: 0x12, path: 0x1a, value: 0x22 } as const;

const VERSION_PATH = "/0/version";
const ATTRIBUTES_PATH = /^\/0\/members\/([0-9a-f]{1,16})\/attributes$/;

/**
 * Converts a v2 request in the Raft log to v3. etcd up to 3.5 logs a member's attributes and the
 * cluster version as v2 requests, and an upgraded cluster's log may still have them.
 * Source: etcd 3.6, v2ToV3Request.
 * @returns undefined if `data` is not a v2 request
 * @throws WireError for a change of v2 keys
 */
export function convertV2Entry(data: Uint8Array): InternalRaftRequest | undefined {
  const reader = new WireReader(data);
  if (reader.tag() !== Tag.id) return undefined;
  const ID = reader.uint64();
  if (reader.tag() !== Tag.method) return undefined;
  const method = reader.utf8();
  const path = reader.tag() === Tag.path ? reader.utf8() : "";
  const value = reader.tag() === Tag.value ? reader.utf8() : "";
  // A read through the log, as each probe of /health makes with --enable-v2, changes nothing.
  if (method === "QGET") return InternalRaftRequest.fromPartial({ ID });
  if (method === "PUT" && path === VERSION_PATH) {
    return InternalRaftRequest.fromPartial({ ID, clusterVersionSet: { ver: value } });
  }
  const member = method === "PUT" ? ATTRIBUTES_PATH.exec(path)?.[1] : undefined;
  if (member === undefined) {
    const request = JSON.stringify(`${method} ${path}`);
    throw new WireError(
      `the entry is ${request} of etcd's v2 API: upgrade that cluster to etcd 3.6 first`,
    );
  }
  const { name = "", clientURLs } = JSON.parse(value) as { name?: string; clientURLs?: string[] };
  const memberAttributes = { name, clientUrls: clientURLs ?? [] };
  const clusterMemberAttrSet = { memberID: BigInt(`0x${member}`), memberAttributes };
  return InternalRaftRequest.fromPartial({ ID, clusterMemberAttrSet });
}
