import { decodeInternalTimeToLive, etcdserverpb, joinpb, leasepb } from "@kvorum/api";
import {
  type Clock,
  type ClusterId,
  hexId,
  type LeaseId,
  type MainRevision,
  type MemberId,
  messageOf,
  parseGoBool,
} from "@kvorum/base";
import type { Message } from "@kvorum/raft";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";
import type { DialTls } from "../../shared/tls/dial-tls.ts";
import { parseMembers } from "./codec/members-json.ts";
import { decodeNumbers, encodeNumbers, RENEWALS_PATH } from "./codec/renewals-codec.ts";
import {
  type DonorResponse,
  decodeDonorResponse,
  encodeRepairJson,
  REPAIR_PATH,
  REPAIR_STORE_PATH,
  type RepairRequest,
  TICKET_HEADER,
} from "./codec/repair-codec.ts";
import { firstResponse } from "./first-response.ts";
import { Dialer, type KeptConnections } from "./http/dialer.ts";
import { JOIN_PATH } from "./http/handlers/join-handlers.ts";
import { callPeer, type PeerResponse } from "./http/http-call.ts";
import {
  headerOf,
  type LocalIdentity,
  parseHexId,
  RESPONDER_HEADER,
  requestHeaders,
  TIMEOUT_HEADER,
} from "./http/peer-headers.ts";
import { peerLimits } from "./limits.ts";
import { PeerError } from "./peer-error.ts";
import type {
  Capacity,
  PeerHashResponse,
  PeerKeepAliveResponse,
  PeerTimeToLiveResponse,
  PromoteResponse,
} from "./peer-host.ts";
import { postStore, type StoreChunks } from "./snapshot/post-store.ts";

export interface PeerClientOptions {
  readonly clock: Clock;
  readonly electionTimeoutMs: number;
  /** For https URLs. */
  readonly dialTls?: DialTls;
}

/** A cluster as one of its members describes it. */
export interface RemoteCluster {
  readonly clusterId: ClusterId;
  /** The member that has responded, if it says so. */
  readonly responderId?: MemberId | undefined;
  /** The peer URLs that it advertises, joined by commas; empty if it doesn't say. */
  readonly responderUrls?: string;
  /** At least one. */
  readonly members: readonly ClusterMember[];
}

/** What GET /version says; fields that the member's release does not know are empty. */
export interface RemoteVersions {
  /** "X.Y.Z" */
  readonly server: string;
  /** "X.Y.Z" or "not_decided". */
  readonly cluster: string;
  /** "X.Y.Z" or "unknown". */
  readonly storage: string;
}

/** One member's endpoint at one URL. */
export interface Target {
  /** Peer URL, without a path. */
  readonly url: string;
  /** One of `addressesOf`, to call no other. */
  readonly address?: string | undefined;
  /** For the whole call. */
  readonly timeoutMs: number;
  readonly signal?: AbortSignal | undefined;
  /** Without them the call has a connection of its own. */
  readonly kept?: KeptConnections;
}

/** The member that has ordered a store. */
export interface DonationTarget {
  /** Its registered peer URLs. */
  readonly urls: readonly string[];
  readonly ticket: string;
  readonly signal: AbortSignal;
}

export type HashKvResult = PeerHashResponse | { readonly kind: "cluster-mismatch" };
export type TimeToLiveResult = PeerTimeToLiveResponse;

/**
 * The requests that members send each other outside of raft. Each is one HTTP call with a time-out
 * and a limit on the response size. Every method throws PeerError when the response is missing or
 * not understood; it is up to the caller to try the next URL or member.
 */
export class PeerClient {
  readonly #clock: Clock;
  readonly #dialer: Dialer;

  constructor({ clock, electionTimeoutMs, dialTls }: PeerClientOptions) {
    const dialTimeoutMs = peerLimits.dialTimeoutBaseMs + electionTimeoutMs;
    this.#clock = clock;
    this.#dialer = new Dialer({ tls: dialTls, clock, dialTimeoutMs });
  }

  /**
   * The cluster as described by the first of `urls` to list members; `timeoutMs` applies per URL.
   * @param onFailure called for each URL that fails
   */
  async getMembers(
    urls: readonly string[],
    timeoutMs: number,
    onFailure: (address: string, error: PeerError) => void = () => {},
    signal?: AbortSignal,
  ): Promise<RemoteCluster> {
    const ask = (url: string, ended: AbortSignal) =>
      this.getMembersAt({ url, timeoutMs, signal: ended });
    const found = await firstResponse(urls, ask, {
      clock: this.#clock,
      signal,
      onFailure: (url, error) => onFailure(`${url}/members`, asPeerError(error)),
    });
    if (found !== undefined) return found;
    const text = "could not retrieve cluster information from the given URLs";
    throw new PeerError("UNREACHABLE", text);
  }

  async getMembersAt(target: Target): Promise<RemoteCluster> {
    const { headers, body } = await this.#get(target, "/members");
    const members = parseMembers(body.toString("utf8"));
    const clusterId = parseHexId(headerOf(headers, "x-etcd-cluster-id"));
    if (clusterId === undefined) throw new PeerError("MALFORMED", "no cluster ID");
    if (members.length === 0) throw new PeerError("REFUSED", "it knows no members yet");
    const responderId = parseHexId(headerOf(headers, RESPONDER_HEADER.toLowerCase()));
    return { clusterId, responderId, responderUrls: headerOf(headers, "x-peerurls"), members };
  }

  async getVersion(target: Target): Promise<RemoteVersions> {
    const { body } = await this.#get(target, "/version");
    const { etcdserver = "", etcdcluster = "", storage = "" } = parseObject(body);
    return { server: String(etcdserver), cluster: String(etcdcluster), storage: String(storage) };
  }

  /** As `PeerHost.capacity`; "untold" if the member lacks this endpoint, as etcd does. */
  async getCapacity(target: Target): Promise<Capacity | "untold"> {
    const request = { path: "/members/capacity", method: "GET", headers: {} } as const;
    const response = await this.#call(target, request);
    if (response.status === 404) return "untold";
    if (response.status !== 200) throw refused(response);
    const { bytes, spareDiskBytes, compactsForSpace } = parseObject(response.body);
    return {
      bytes: typeof bytes === "number" && bytes > 0 ? bytes : Infinity,
      spareDiskBytes: typeof spareDiskBytes === "number" ? spareDiskBytes : Infinity,
      compactsForSpace: compactsForSpace === true,
    };
  }

  /** As `PeerHost.backupStanding`; "none" if the member makes no backup, as etcd doesn't. */
  async getBackupStanding(target: Target) {
    const request = { path: "/members/backup", method: "GET", headers: {} } as const;
    const response = await this.#call(target, request);
    if (response.status === 404) return "none";
    if (response.status !== 200) throw refused(response);
    const { url, mountPoint, hasArchive, isActive, term, ...rest } = parseObject(response.body);
    if (typeof url !== "string") return "none";
    // A member of 0.7.0 knows no owner, and sends none of these.
    const { isOwner = hasArchive, timeline, serving, fence, claimRule } = rest;
    const texts = { timeline, serving, fence, claimRule };
    return {
      url,
      mountPoint: String(mountPoint),
      hasArchive: hasArchive === true,
      isActive: isActive === true,
      term: Number(term),
      isOwner: isOwner === true,
      ...Object.fromEntries(Object.entries(texts).filter(([, text]) => typeof text === "string")),
    };
  }

  /** @param target at a client URL */
  async getMetrics(target: Target): Promise<string> {
    return (await this.#get(target, "/metrics")).body.toString("utf8");
  }

  async getDowngradeEnabled(target: Target): Promise<boolean> {
    const { body } = await this.#get(target, "/downgrade/enabled");
    const text = body.toString("utf8");
    const isEnabled = parseGoBool(text);
    if (isEnabled !== undefined) return isEnabled;
    throw new PeerError("MALFORMED", `parsing ${JSON.stringify(text)}: invalid syntax`);
  }

  /** @param token identifies the user who asked; undefined without auth */
  async postPromote(
    target: Target,
    id: MemberId,
    token: string | undefined,
  ): Promise<PromoteResponse | { readonly kind: "timed-out" }> {
    const headers: Record<string, string> = token === undefined ? {} : { Authorization: token };
    const response = await this.#call(target, {
      path: `/members/promote/${id}`,
      method: "POST",
      headers,
    });
    const text = response.body.toString("utf8").trimEnd();
    if (response.status === 200) return { kind: "promoted", members: parseMembers(text) };
    if (response.status === 404) return { kind: "unknown-member" };
    if (response.status === 408) return { kind: "timed-out" };
    if (response.status === 412 && text.includes("in sync with leader")) {
      return { kind: "learner-not-ready" };
    }
    if (response.status === 412 && text.includes("only promote a learner")) {
      return { kind: "not-a-learner" };
    }
    return { kind: "failed", reason: `member promote: unknown error(${text})` };
  }

  /** The IP addresses of the URL's host; none for a Unix socket. */
  addressesOf(target: Target): Promise<string[]> {
    return this.#dialer.addressesOf({ url: target.url, signal: target.signal });
  }

  /**
   * Asks a member with --join whether it is empty.
   * @param clusterId the asker's cluster, if it has one
   */
  async getPresence(
    target: Target,
    clusterId?: ClusterId,
  ): Promise<NonNullable<joinpb.Presence["state"]>> {
    const headers: Record<string, string> =
      clusterId === undefined ? {} : { "X-Etcd-Cluster-ID": hexId(clusterId) };
    const response = await this.#call(target, { path: JOIN_PATH, method: "GET", headers });
    return joinResult(target, response, (body) => joinpb.Presence.decode(body).state);
  }

  /** Asks a running member to admit this empty one. */
  async postJoin(
    target: Target,
    request: joinpb.JoinRequest,
  ): Promise<NonNullable<joinpb.JoinResponse["outcome"]>> {
    const body = joinpb.JoinRequest.encode(request).finish();
    const headers = { "Content-Type": "application/protobuf" };
    const response = await this.#call(target, { path: JOIN_PATH, method: "POST", headers, body });
    return joinResult(target, response, (bytes) => joinpb.JoinResponse.decode(bytes).outcome);
  }

  /** @param revision 0 means the latest */
  async hashKv(
    target: Target,
    { clusterId, revision }: { readonly clusterId: ClusterId; readonly revision: MainRevision },
  ): Promise<HashKvResult> {
    const body = Buffer.from(JSON.stringify(revision === 0 ? {} : { revision }));
    const headers = {
      "Content-Type": "application/json",
      "X-Etcd-Cluster-ID": hexId(clusterId),
      [TIMEOUT_HEADER]: String(target.timeoutMs),
      // A GET with a body: node:http must be told that there is one.
      "Content-Length": String(body.length),
    };
    const request = { path: "/members/hashkv", method: "GET", headers, body } as const;
    const response = await this.#call(target, request);
    const text = response.body.toString("utf8").trimEnd();
    if (response.status === 200) return readHash(response.body);
    if (response.status === 400 && text.includes("has been compacted"))
      return { kind: "compacted" };
    if (response.status === 400 && text.includes("is a future revision")) {
      return { kind: "future-revision" };
    }
    if (response.status === 412 && text.includes("cluster ID mismatch")) {
      return { kind: "cluster-mismatch" };
    }
    return { kind: "failed", reason: `unknown error: ${text}` };
  }

  /** Asks for a store to repair this member with; with a ticket, orders it. */
  async askDonor(
    target: Target,
    local: LocalIdentity,
    request: Omit<RepairRequest, "from">,
  ): Promise<DonorResponse> {
    const body = encodeRepairJson({ ...request, from: local.memberId });
    const headers = { ...requestHeaders(local), "Content-Type": "application/json" };
    const response = await this.#call(target, { path: REPAIR_PATH, method: "POST", headers, body });
    if (response.status !== 200) throw refused(response);
    return decodeDonorResponse(response.body);
  }

  /** Sends a store to the member that has ordered it, at the first of its URLs that responds. */
  async postDonation(order: DonationTarget, message: Message, content: StoreChunks): Promise<void> {
    const { urls, ticket, signal } = order;
    const timeoutMs = peerLimits.handshakeTimeoutMs;
    // The store is read only once, so the URL must be known before. Any status will do.
    const reach = async (url: string, ended: AbortSignal) => {
      const target = { url, timeoutMs, signal: ended };
      await this.#call(target, { path: REPAIR_PATH, method: "GET", headers: {} });
      return url;
    };
    let failure: unknown = new PeerError("UNREACHABLE", "the member has no peer URL");
    const onFailure = (_: string, error: unknown) => {
      failure = error;
    };
    const url = await firstResponse(urls, reach, { clock: this.#clock, signal, onFailure });
    if (url === undefined) throw failure;
    const post = { url, path: REPAIR_STORE_PATH, headers: { [TICKET_HEADER]: ticket }, signal };
    const route = { dialer: this.#dialer, clock: this.#clock };
    const response = await postStore(route, { ...post, message, content, probes: false });
    if (response instanceof PeerError) throw response;
    if (response.status !== 204) throw refused(response);
  }

  /** Renews a lease at the leader. */
  async leaseKeepAlive(target: Target, id: LeaseId): Promise<PeerKeepAliveResponse> {
    const body = etcdserverpb.LeaseKeepAliveRequest.encode({ ID: id }).finish();
    const response = await this.#postLease(target, "/leases", body);
    if (response.status !== 200) return leaseRefusal(response);
    const { ID, TTL } = decoded(() => etcdserverpb.LeaseKeepAliveResponse.decode(response.body));
    if (ID !== id) throw new PeerError("MALFORMED", "lease: renew id mismatch");
    return { kind: "renewed", ttlSeconds: TTL };
  }

  /**
   * Renews at the leader those leases that it can renew without waiting.
   * @returns each lease's TTL, 0 if not renewed; undefined when the leader refuses this endpoint
   */
  async renewLeases(target: Target, ids: readonly LeaseId[]): Promise<number[] | undefined> {
    const { status, body } = await this.#postLease(target, RENEWALS_PATH, encodeNumbers(ids));
    // etcd says 404; a proxy that knows etcd's endpoints may say anything.
    if (status !== 200) return undefined;
    const ttls = decoded(() => decodeNumbers(body));
    if (ttls.length === ids.length) return ttls.map(Number);
    throw new PeerError("MALFORMED", `lease: ${ttls.length} answers to ${ids.length} renewals`);
  }

  /** Asks the leader for what is left of a lease. */
  async leaseTimeToLive(
    target: Target,
    { id, withKeys }: { readonly id: LeaseId; readonly withKeys: boolean },
  ): Promise<TimeToLiveResult> {
    const asked = { LeaseTimeToLiveRequest: { ID: id, keys: withKeys } };
    const body = leasepb.LeaseInternalRequest.encode(asked).finish();
    const result = await this.#postLease(target, "/leases/internal", body);
    if (result.status !== 200) return leaseRefusal(result);
    const { response, keyChunks } = decoded(() => decodeInternalTimeToLive(result.body));
    const { ID, TTL, grantedTTL } = response;
    if (ID !== id) throw new PeerError("MALFORMED", "lease: TTL id mismatch");
    return { kind: "found", ttlSeconds: TTL, grantedTtlSeconds: grantedTTL, keyChunks };
  }

  async #get(target: Target, path: string): Promise<PeerResponse> {
    const response = await this.#call(target, { path, method: "GET", headers: {} });
    const { status, body } = response;
    if (status === 200) return response;
    const text = `GET ${target.url}${path}: ${status} ${body.toString("utf8", 0, 200).trimEnd()}`;
    throw new PeerError("REFUSED", text, { status });
  }

  #postLease(target: Target, path: string, body: Uint8Array): Promise<PeerResponse> {
    const headers = { "Content-Type": "application/protobuf" };
    const responseBytesMax = peerLimits.leaseResponseBytesMax;
    return this.#call(target, { path, method: "POST", headers, body, responseBytesMax });
  }

  #call(
    { url, address, timeoutMs, signal, kept }: Target,
    request: {
      readonly path: string;
      readonly method: "GET" | "POST";
      readonly headers: Readonly<Record<string, string>>;
      readonly body?: Uint8Array;
      readonly responseBytesMax?: number;
    },
  ): Promise<PeerResponse> {
    const { body, responseBytesMax = peerLimits.membersBytesMax, ...rest } = request;
    return callPeer(
      { dialer: this.#dialer, clock: this.#clock },
      { ...rest, url, address, timeoutMs, body, responseBytesMax, signal, kept },
    );
  }
}

function refused({ status, body }: PeerResponse): PeerError {
  return new PeerError("REFUSED", body.toString("utf8", 0, 1000).trimEnd(), { status });
}

function joinResult<Result>(
  { url }: Target,
  { status, body }: PeerResponse,
  decode: (body: Buffer) => Result | undefined,
): Result {
  const result = status === 200 ? decoded(() => decode(body)) : undefined;
  if (result !== undefined) return result;
  const why =
    status === 404
      ? "is no peer URL of a member that runs with --join"
      : `responds with ${status} ${JSON.stringify(body.toString("utf8", 0, 200).trimEnd())}`;
  throw new PeerError("REFUSED", `${url} ${why}`, { status });
}

function readHash(body: Buffer): PeerHashResponse {
  const { header, hash = 0, compact_revision = 0, hash_revision = 0 } = parseObject(body);
  const currentRevision = (header as { revision?: unknown } | undefined)?.revision ?? 0;
  const numbers = [currentRevision, hash, compact_revision, hash_revision];
  if (!numbers.every((value) => Number.isSafeInteger(value))) {
    throw new PeerError("MALFORMED", "a hash that is no number");
  }
  const [current, sum, compact, upTo] = numbers as [number, number, number, number];
  return {
    kind: "hash",
    currentRevision: current,
    hash: sum,
    compactRevision: compact,
    hashRevision: upTo,
  };
}

function leaseRefusal({ status, body }: PeerResponse): PeerKeepAliveResponse & TimeToLiveResult {
  const text = body.toString("utf8").trimEnd();
  if (status === 404) return { kind: "not-found" };
  if (status === 408) return { kind: "timed-out" };
  if (text === "not a primary lessor") return { kind: "not-primary" };
  throw new PeerError("REFUSED", `lease: unknown error(${text})`, { status });
}

function parseObject(body: Buffer): Readonly<Record<string, unknown>> {
  const parsed: unknown = decoded(() => JSON.parse(body.toString("utf8")));
  if (typeof parsed === "object" && parsed !== null) return parsed as Record<string, unknown>;
  throw new PeerError("MALFORMED", "an answer that is no JSON object");
}

function decoded<Value>(decode: () => Value): Value {
  try {
    return decode();
  } catch (error) {
    throw asPeerError(error);
  }
}

function asPeerError(error: unknown): PeerError {
  if (error instanceof PeerError) return error;
  return new PeerError("MALFORMED", messageOf(error), { cause: error });
}
