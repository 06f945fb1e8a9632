import { hexId, messageOf } from "@kvorum/base";
import { isLocalType, type Message } from "@kvorum/raft";
import { respondError } from "../../../../shared/http/respond.ts";
import { decodeMessage } from "../../codec/message-codec.ts";
import { peerLimits } from "../../limits.ts";
import { readBody } from "../http-call.ts";
import { headerOf, parseHexId } from "../peer-headers.ts";
import type { Exchange, HandlerParts } from "./exchange.ts";
import {
  findMessageRefusal,
  refuseMethod,
  refuseStranger,
  rememberForm,
  rememberSender,
} from "./raft-checks.ts";

/** POST /raft: one message, from a member that has no stream to send on. */
export async function serveMessage(parts: HandlerParts, exchange: Exchange): Promise<void> {
  const { response } = exchange;
  const { local, metrics, logger } = parts;
  if (refuseMethod(exchange, "POST")) return;
  response.setHeader("X-Etcd-Cluster-ID", hexId(local.clusterId));
  if (refuseStranger(parts, exchange)) return;
  rememberSender(parts, exchange);
  rememberForm(parts, exchange);
  const received = await readMessage(parts, exchange);
  if (received === undefined) return;
  const { message, bytes } = received;
  metrics.labelled.peerReceivedBytes.cell(hexId(message.from)).value += bytes;
  const refusal = findMessageRefusal(parts, message);
  if (refusal !== undefined) {
    const ids = { "local-member-id": hexId(local.memberId) };
    logger.warn("failed to process Raft message", { ...ids, error: refusal });
    response.setHeader("Connection", "close");
    respondError(response, 500, "error processing raft message");
    return;
  }
  if (!isLocalType(message.type)) parts.step(message);
  response.writeHead(204);
  response.end();
}

async function readMessage(
  { local, logger, metrics }: HandlerParts,
  { request, response }: Exchange,
): Promise<{ readonly message: Message; readonly bytes: number } | undefined> {
  const refuse = (failure: string, text: string, error: unknown) => {
    const from = parseHexId(headerOf(request.headers, "x-server-from"));
    metrics.labelled.peerReceiveFailures.cell(from === undefined ? "" : hexId(from)).value++;
    logger.warn(failure, { "local-member-id": hexId(local.memberId), error: messageOf(error) });
    respondError(response, 400, text);
  };
  let body: Buffer;
  try {
    body = await readBody(request, peerLimits.messageBytesMax);
  } catch (error) {
    refuse("failed to read Raft message", "error reading raft message", error);
    return undefined;
  }
  try {
    return { message: decodeMessage(body), bytes: body.length };
  } catch (error) {
    refuse("failed to unmarshal Raft message", "error unmarshalling raft message", error);
    return undefined;
  }
}
