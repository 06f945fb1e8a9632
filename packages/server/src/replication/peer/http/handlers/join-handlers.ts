// GET /members/join tells whether a member is empty, and POST asks it for admission. The bodies are
// the messages of join.proto. Members without --join respond with 404, as etcd does.
import type { TLSSocket } from "node:tls";
import { joinpb } from "@kvorum/api";
import { type ClusterId, messageOf, rethrowInvariant } from "@kvorum/base";
import { respondError, respondNotFound } from "../../../../shared/http/respond.ts";
import { headerOf, parseHexId } from "../peer-headers.ts";
import { decoded, readRequest, respondBytes } from "./bodies.ts";
import type { Exchange, HandlerParts } from "./exchange.ts";
import { refuseMethod, senderUrls } from "./raft-checks.ts";

export const JOIN_PATH = "/members/join";

/** A member with --join that has neither a WAL nor a store. */
export interface EmptyMember {
  /** Why it does not start yet. */
  readonly reason: string;
  /**
   * @param localAddress as in `joinpb.Empty`
   * @throws Error if it can't tell that it is still empty
   */
  presence(localAddress: string): Promise<joinpb.Presence>;
  called(caller: Caller): void;
}

/** A member of a cluster that has sent a request. */
export interface Caller {
  readonly clusterId: ClusterId;
  /** A member names them in the requests to those that it takes for members of its cluster. */
  readonly peerUrls: readonly string[];
}

/** At a running member. */
export async function serveJoin({ host }: HandlerParts, exchange: Exchange): Promise<void> {
  const { request, response } = exchange;
  const sponsor = host.sponsor();
  if (sponsor === undefined) return respondNotFound(response);
  if (request.method === "GET") return respondPresence(exchange, sponsor.presence());
  if (refuseMethod(exchange, "POST")) return;
  const body = await readRequest(exchange);
  const joiner = body && decoded(() => joinpb.JoinRequest.decode(body), exchange);
  if (joiner === undefined) return;
  if (joiner.id === 0n || joiner.name === "" || joiner.peerUrls.length === 0)
    return respondError(response, 400, "a joiner needs an id, a name and a peer URL");
  const hasCertificate = (request.socket as Partial<TLSSocket>).authorized === true;
  const outcome = await sponsor.admit(joiner, { hasCertificate });
  respondBytes(exchange, joinpb.JoinResponse.encode(outcome).finish());
}

/** Serves the whole peer port of an empty member. */
export function serveWhileEmpty(member: EmptyMember, exchange: Exchange): void {
  const { request, response } = exchange;
  const clusterId = parseHexId(headerOf(request.headers, "x-etcd-cluster-id"));
  if (clusterId !== undefined) member.called({ clusterId, peerUrls: senderUrls(request) });
  if (request.url === JOIN_PATH && request.method === "GET") {
    member.presence(localAddressOf(exchange)).then(
      (presence) => respondPresence(exchange, presence),
      (error: unknown) => {
        rethrowInvariant(error);
        respondError(response, 503, messageOf(error));
      },
    );
  } else {
    // A body, which may be a snapshot, is not read.
    response.setHeader("Connection", "close");
    respondError(response, 503, "this member has no data, and is not part of a cluster yet");
  }
}

function localAddressOf({ request: { socket } }: Exchange): string {
  // A listener on "::" shows an IPv4 address as an IPv6 one.
  const address = socket.localAddress?.replace(/^::ffff:(?=[\d.]+$)/, "");
  if (address === undefined) return "";
  return `${address.includes(":") ? `[${address}]` : address}:${socket.localPort}`;
}

function respondPresence(exchange: Exchange, presence: joinpb.Presence): void {
  respondBytes(exchange, joinpb.Presence.encode(presence).finish());
}
