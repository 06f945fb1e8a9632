import { hexId } from "@kvorum/base";
import { etcdVersion } from "../../../../shared/config/version.ts";
import { respondError } from "../../../../shared/http/respond.ts";
import type { StreamKind } from "../../codec/stream-codec.ts";
import { headerOf, parseHexId } from "../peer-headers.ts";
import type { Exchange, HandlerParts } from "./exchange.ts";
import { refuseMethod, refuseStranger, rememberForm, rememberSender } from "./raft-checks.ts";

const KINDS: ReadonlyMap<string, StreamKind> = new Map([
  ["/raft/stream/msgapp", "msgapp"],
  ["/raft/stream/message", "message"],
]);

/** GET /raft/stream/<kind>/<id of the asking member>: a response that never ends. */
export function serveStream(parts: HandlerParts, path: string, exchange: Exchange): void {
  const { request, response } = exchange;
  const { local, host, logger } = parts;
  if (refuseMethod(exchange, "GET")) return;
  response.setHeader("X-Server-Version", etcdVersion);
  response.setHeader("X-Etcd-Cluster-ID", hexId(local.clusterId));
  if (refuseStranger(parts, exchange)) return;
  const slash = path.lastIndexOf("/");
  const kind = KINDS.get(path.slice(0, slash));
  if (kind === undefined) {
    respondError(response, 404, "invalid path");
    return;
  }
  const fromText = path.slice(slash + 1);
  const from = parseHexId(fromText);
  const ids = { "local-member-id": hexId(local.memberId), "remote-peer-id-from": fromText };
  if (from === undefined) {
    logger.warn("failed to parse path into ID", { ...ids, path: fromText });
    respondError(response, 404, "invalid from");
    return;
  }
  if (host.isRemoved(from)) {
    logger.warn("rejected stream from remote peer because it was removed", ids);
    respondError(response, 410, "removed member");
    return;
  }
  const to = headerOf(request.headers, "x-raft-to");
  if (!parts.isPeer(from)) {
    rememberSender(parts, exchange, fromText);
    const cluster = { "cluster-id": hexId(local.clusterId) };
    const message = "failed to find remote peer in cluster";
    // Normal while this member starts or stops, when the others dial it again and again.
    if (parts.hasPeers()) logger.warn(message, { ...ids, ...cluster });
    else logger.debug(message, { ...ids, ...cluster });
    respondError(response, 404, "error sender not found");
  } else if (to !== hexId(local.memberId)) {
    logger.warn("ignored streaming request; ID mismatch", { ...ids, "remote-peer-id-header": to });
    respondError(response, 412, "to field mismatch");
  } else {
    rememberForm(parts, exchange);
    response.writeHead(200);
    response.flushHeaders();
    parts.attach(from, kind, response);
  }
}
