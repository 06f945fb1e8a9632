import { encodeInternalTimeToLive, etcdserverpb, leasepb } from "@kvorum/api";
import { hexId, messageOf, rethrowInvariant } from "@kvorum/base";
import { etcdVersion } from "../../../../shared/config/version.ts";
import { respond, respondError } from "../../../../shared/http/respond.ts";
import { membersToJson } from "../../codec/members-json.ts";
import { decodeNumbers, encodeNumbers, RENEWALS_PATH } from "../../codec/renewals-codec.ts";
import { REPAIR_PATH } from "../../codec/repair-codec.ts";
import type { LeaseRefusal, PeerHashResponse } from "../../peer-host.ts";
import { headerOf, RESPONDER_HEADER, TIMEOUT_HEADER } from "../peer-headers.ts";
import { decoded, readRequest, respondBytes } from "./bodies.ts";
import type { Exchange, HandlerParts } from "./exchange.ts";
import { JOIN_PATH, serveJoin } from "./join-handlers.ts";
import { refuseMethod, respondJsonError, respondToHistory } from "./raft-checks.ts";
import { serveRepairRequest } from "./repair-handlers.ts";

type QueryHandler = (parts: HandlerParts, exchange: Exchange) => void | Promise<void>;

const HANDLERS: ReadonlyMap<string, QueryHandler> = new Map<string, QueryHandler>([
  ["/raft/probing", serveProbe],
  ["/members", serveMembers],
  ["/members/backup", serveBackup],
  ["/members/capacity", serveCapacity],
  ["/members/hashkv", serveHashKv],
  [JOIN_PATH, serveJoin],
  [REPAIR_PATH, serveRepairRequest],
  ["/leases", serveLeaseKeepAlive],
  [RENEWALS_PATH, serveRenewals],
  ["/leases/internal", serveLeaseTimeToLive],
  ["/downgrade/enabled", serveDowngrade],
  ["/version", serveVersion],
]);
const PROMOTE = "/members/promote/";

/**
 * Serves the peer endpoints other than Raft's: members' queries. False if `path` is not one of
 * them.
 */
export function serveQuery(parts: HandlerParts, path: string, exchange: Exchange): boolean {
  const handler = path.startsWith(PROMOTE) ? servePromoteAt(path) : HANDLERS.get(path);
  if (handler === undefined) return false;
  // The state that the handlers read is being closed; the connections close a little later.
  if (parts.isStopped()) respondError(exchange.response, 503, "server stopped");
  else handler(parts, exchange)?.catch((error: unknown) => fail(parts, exchange, error));
  return true;
}

const servePromoteAt =
  (path: string): QueryHandler =>
  (parts, exchange) =>
    servePromote(parts, path.slice(PROMOTE.length), exchange);

/** The host's method threw: nothing that a caller could do something about. */
function fail({ logger }: HandlerParts, { request, response }: Exchange, error: unknown): void {
  rethrowInvariant(error);
  logger.warn("failed to serve a peer", { path: request.url, error });
  if (response.headersSent) response.destroy();
  else respondError(response, 500, messageOf(error));
}

function serveProbe(parts: HandlerParts, exchange: Exchange): void {
  respondToHistory(parts, exchange);
  const now = new Date(parts.clock.wallMs()).toISOString();
  const body = `{"OK":true,"Now":"${now}"}\n`;
  respond(exchange.response, "text/plain; charset=utf-8", body);
}

function serveMembers({ local, host }: HandlerParts, exchange: Exchange): void {
  if (refuseMethod(exchange, "GET")) return;
  const { response } = exchange;
  const members = host.members();
  response.setHeader("X-Etcd-Cluster-ID", hexId(local.clusterId));
  response.setHeader(RESPONDER_HEADER, hexId(local.memberId));
  response.setHeader("X-PeerURLs", local.ownPeerUrls.join());
  // A joining member's list is empty or outdated. After a refusal the asker tries another member.
  if (members.some(({ id }) => id === local.memberId))
    respond(response, "application/json", membersToJson(members));
  else respondError(response, 503, "this member is not part of its cluster yet");
}

async function servePromote(
  { local, host, logger }: HandlerParts,
  idText: string,
  exchange: Exchange,
): Promise<void> {
  const { request, response } = exchange;
  if (refuseMethod(exchange, "POST")) return;
  response.setHeader("X-Etcd-Cluster-ID", hexId(local.clusterId));
  if (!/^\d+$/.test(idText) || BigInt(idText) >= 1n << 64n) {
    respondError(response, 404, `member ${idText} not found in cluster`);
    return;
  }
  const id = BigInt(idText);
  const token = headerOf(request.headers, "authorization") || undefined;
  const result = await host.promote(id, token);
  if (result.kind === "promoted") {
    respond(response, "application/json", membersToJson(result.members));
    return;
  }
  const refusal = result.kind === "failed" ? undefined : PROMOTE_REFUSALS[result.kind];
  if (refusal === undefined) respondJsonError(exchange, 500, "Internal Server Error");
  else respondError(response, refusal.status, refusal.text);
  const error = result.kind === "failed" ? result.reason : refusal?.text;
  logger.warn("failed to promote a member", { "member-id": hexId(id), error });
}

const PROMOTE_REFUSALS = {
  "unknown-member": { status: 404, text: "membership: ID not found" },
  "not-a-learner": {
    status: 412,
    text: "membership: can only promote a learner member",
  },
  "learner-not-ready": {
    status: 412,
    text: "etcdserver: can only promote a learner member which is in sync with leader",
  },
} as const;

async function serveHashKv(parts: HandlerParts, exchange: Exchange): Promise<void> {
  const { local, host } = parts;
  const { request, response } = exchange;
  if (refuseMethod(exchange, "GET")) return;
  const clusterId = headerOf(request.headers, "x-etcd-cluster-id");
  if (clusterId !== "" && clusterId !== hexId(local.clusterId)) {
    respondError(response, 412, "cluster ID mismatch");
    return;
  }
  const body = await readRequest(exchange);
  if (body === undefined) return;
  const revision = parseRevision(body);
  if (revision === undefined) {
    respondError(response, 400, "error unmarshalling request");
    return;
  }
  const timeoutMs = Number(headerOf(request.headers, TIMEOUT_HEADER.toLowerCase()));
  const result = await host.hashKv(revision, {
    ...(timeoutMs > 0 && { timeoutMs }),
    get cancelled() {
      return response.destroyed;
    },
  });
  if (result.kind === "hash") {
    response.setHeader("X-Etcd-Cluster-ID", hexId(local.clusterId));
    respond(response, "application/json", hashJson(result));
  } else {
    const text = result.kind === "failed" ? result.reason : HASH_REFUSALS[result.kind];
    respondError(response, 400, text);
  }
}

const HASH_REFUSALS = {
  compacted: "mvcc: required revision has been compacted",
  "future-revision": "mvcc: required revision is a future revision",
} as const;

/** encoding/json of HashKVRequest: the field may be missing; undefined: no such JSON. */
function parseRevision(body: Buffer): number | undefined {
  try {
    const parsed: unknown = JSON.parse(body.toString("utf8"));
    if (parsed === null) return 0;
    if (typeof parsed !== "object" || Array.isArray(parsed)) return undefined;
    const revision = (parsed as { revision?: unknown }).revision ?? 0;
    return Number.isSafeInteger(revision) ? (revision as number) : undefined;
  } catch {
    return undefined;
  }
}

/** encoding/json of HashKVResponse, which leaves zeros out. */
function hashJson(result: Extract<PeerHashResponse, { kind: "hash" }>): string {
  const { currentRevision, hash, compactRevision, hashRevision } = result;
  const orNothing = (value: number) => (value === 0 ? undefined : value);
  return JSON.stringify({
    header: { revision: orNothing(currentRevision) },
    hash: orNothing(hash),
    compact_revision: orNothing(compactRevision),
    hash_revision: orNothing(hashRevision),
  });
}

async function serveLeaseKeepAlive({ host }: HandlerParts, exchange: Exchange): Promise<void> {
  const body = await readLeaseRequest(exchange);
  if (body === undefined) return;
  const asked = decoded(() => etcdserverpb.LeaseKeepAliveRequest.decode(body), exchange);
  if (asked === undefined) return;
  const result = await host.leaseKeepAlive(asked.ID);
  if (result.kind !== "renewed") {
    refuseLease(exchange, result, 400);
    return;
  }
  const renewed = { header: undefined, ID: asked.ID, TTL: result.ttlSeconds };
  respondBytes(exchange, etcdserverpb.LeaseKeepAliveResponse.encode(renewed).finish());
}

async function serveRenewals({ host }: HandlerParts, exchange: Exchange): Promise<void> {
  const body = await readLeaseRequest(exchange);
  if (body === undefined) return;
  const ids = decoded(() => decodeNumbers(body), exchange);
  if (ids !== undefined) respondBytes(exchange, encodeNumbers(await host.renewLeases(ids)));
}

async function serveLeaseTimeToLive({ host }: HandlerParts, exchange: Exchange): Promise<void> {
  const body = await readLeaseRequest(exchange);
  if (body === undefined) return;
  const request = decoded(() => leasepb.LeaseInternalRequest.decode(body), exchange);
  if (request === undefined) return;
  const asked = request.LeaseTimeToLiveRequest;
  if (asked === undefined) {
    respondError(exchange.response, 400, "error unmarshalling request");
    return;
  }
  const result = await host.leaseTimeToLive(asked.ID, asked.keys);
  if (result.kind !== "found") {
    refuseLease(exchange, result, 500);
    return;
  }
  const response = {
    header: etcdserverpb.ResponseHeader.create(),
    ID: asked.ID,
    TTL: result.ttlSeconds,
    grantedTTL: result.grantedTtlSeconds,
  };
  respondBytes(exchange, Buffer.concat(encodeInternalTimeToLive(response, result.keyChunks)));
}

/** Reads the body of a POST. Other methods get a 405 without an Allow header, as in etcd. */
async function readLeaseRequest(exchange: Exchange): Promise<Buffer | undefined> {
  if (exchange.request.method === "POST") return readRequest(exchange);
  respondError(exchange.response, 405, "Method Not Allowed");
  return undefined;
}

function refuseLease({ response }: Exchange, { kind }: LeaseRefusal, notPrimary: 400 | 500): void {
  if (kind === "not-found") respondError(response, 404, "lease not found");
  else if (kind === "not-primary") respondError(response, notPrimary, "not a primary lessor");
  else respondError(response, 408, LEASE_TIMED_OUT);
}

const LEASE_TIMED_OUT = "waiting for node to catch up its applied index has timed out";

async function serveDowngrade({ local, host }: HandlerParts, exchange: Exchange): Promise<void> {
  const { response } = exchange;
  if (refuseMethod(exchange, "GET")) return;
  response.setHeader("X-Etcd-Cluster-ID", hexId(local.clusterId));
  const result = await host.downgradeEnabled();
  if (result.kind === "known") respond(response, "text/plain", String(result.enabled));
  else respondError(response, 500, `failed linearized read: ${result.reason}`);
}

function serveBackup({ host }: HandlerParts, exchange: Exchange): void {
  if (refuseMethod(exchange, "GET")) return;
  respond(exchange.response, "application/json", JSON.stringify(host.backupStanding() ?? {}));
}

/** JSON writes infinity as null. */
function serveCapacity({ host }: HandlerParts, exchange: Exchange): void {
  if (refuseMethod(exchange, "GET")) return;
  respond(exchange.response, "application/json", JSON.stringify(host.capacity()));
}

function serveVersion({ host }: HandlerParts, exchange: Exchange): void {
  if (refuseMethod(exchange, "GET")) return;
  const { cluster, storage } = host.version();
  const body = JSON.stringify({
    etcdserver: etcdVersion,
    etcdcluster: cluster ?? "not_decided",
    storage: storage ?? "unknown",
  });
  respond(exchange.response, "application/json", body);
}
