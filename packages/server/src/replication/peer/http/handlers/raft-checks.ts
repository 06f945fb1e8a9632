import { hexId } from "@kvorum/base";
import type { Message } from "@kvorum/raft";
import { respondError } from "../../../../shared/http/respond.ts";
import { HISTORY_HEADER, HISTORY_MISMATCH } from "../../history-gate.ts";
import { codingFor, formFor } from "../../snapshot/snapshot-form.ts";
import { findClusterRefusal, headerOf, parseHexId } from "../peer-headers.ts";
import type { Exchange, HandlerParts } from "./exchange.ts";

/** Refuses a method other than `allowed`; true when it did. */
export function refuseMethod({ request, response }: Exchange, allowed: "GET" | "POST"): boolean {
  if (request.method === allowed) return false;
  response.setHeader("Allow", allowed);
  respondError(response, 405, "Method Not Allowed");
  return true;
}

/** Refuses members of other clusters, histories and incompatible versions; true when it did. */
export function refuseStranger(parts: HandlerParts, exchange: Exchange): boolean {
  const { local, host, logger } = parts;
  const { headers } = exchange.request;
  const refusal = findClusterRefusal(headers, local);
  if (refusal === undefined) {
    const isRefused = respondToHistory(parts, exchange);
    if (isRefused) respondError(exchange.response, 412, HISTORY_MISMATCH);
    return isRefused;
  }
  const clusterId = parseHexId(headerOf(headers, "x-etcd-cluster-id"));
  if (clusterId !== undefined && clusterId !== local.clusterId)
    host.onStranger({ clusterId, url: senderUrls(exchange.request).join(), hasCalled: true });
  logger.warn(refusal.message, {
    "local-member-id": hexId(local.memberId),
    "local-member-cluster-id": hexId(local.clusterId),
    "remote-peer-server-name": headerOf(headers, "x-server-from"),
    "remote-peer-server-version": headerOf(headers, "x-server-version"),
    "remote-peer-server-minimum-cluster-version": headerOf(headers, "x-min-cluster-version"),
    "remote-peer-cluster-id": headerOf(headers, "x-etcd-cluster-id"),
    error: refusal.reason,
  });
  respondError(exchange.response, 412, refusal.responseText);
  return true;
}

/**
 * Responds to the history that a member of this cluster announces.
 * @returns whether its request must be refused
 */
export function respondToHistory(
  { local, host }: HandlerParts,
  { request, response }: Exchange,
): boolean {
  const announced = headerOf(request.headers, HISTORY_HEADER);
  const from = parseHexId(headerOf(request.headers, "x-server-from"));
  const isOurs = headerOf(request.headers, "x-etcd-cluster-id") === hexId(local.clusterId);
  if (announced === "" || from === undefined || !isOurs) return false;
  const { announcement, isRefused } = host.history.respond(from, announced);
  response.setHeader(HISTORY_HEADER, announcement);
  return isRefused;
}

/** Records the snapshot form a member accepts, which may change when it runs another release. */
export function rememberForm(parts: HandlerParts, { request: { headers } }: Exchange): void {
  const from = parseHexId(headerOf(headers, "x-server-from"));
  if (from !== undefined) parts.noteForm(from, formFor(headers, parts.local), codingFor(headers));
}

/** Remembers where a sender can be reached that is not known as a member. */
export function rememberSender(parts: HandlerParts, { request }: Exchange, fromHex?: string): void {
  const from = parseHexId(fromHex ?? headerOf(request.headers, "x-server-from"));
  const urls = senderUrls(request);
  if (from === undefined || from === 0n || urls.length === 0) return;
  if (!parts.host.isRemoved(from)) parts.addRemote(from, urls);
}

/** The peer URLs that the sender names; none if one of them is malformed. */
export function senderUrls({ headers }: Exchange["request"]): string[] {
  const urls = headerOf(headers, "x-peerurls").split(",");
  return urls.every((url) => /^(https?|unixs?):\/\/[^/]+$/.test(url)) ? urls : [];
}

/**
 * Why a posted message must be refused; undefined if it is acceptable. A refusal gets a response
 * with 500, as etcd 3.7.5 does: a 403 would make the sender believe that it was removed.
 */
export function findMessageRefusal(
  { local, host, logger, isStopped }: HandlerParts,
  message: Message,
): string | undefined {
  if (host.isRemoved(message.from)) {
    logger.warn("rejected Raft message from removed member", {
      "local-member-id": hexId(local.memberId),
      "removed-member-id": hexId(message.from),
    });
    return "cannot process message from removed member";
  }
  if (message.to === local.memberId) return isStopped() ? "server stopped" : undefined;
  logger.warn("rejected Raft message to mismatch member", {
    "local-member-id": hexId(local.memberId),
    "mismatch-member-id": hexId(message.to),
  });
  return "cannot process message to mismatch member";
}

/** etcd's JSON form of an error. */
export function respondJsonError({ response }: Exchange, status: number, message: string): void {
  const body = JSON.stringify({ message });
  response.writeHead(status, {
    "Content-Type": "application/json",
    "Content-Length": Buffer.byteLength(body),
  });
  response.end(body);
}
