import { goDuration, hexId, messageOf } from "@kvorum/base";
import { type Message, MessageType } from "@kvorum/raft";
import { respondError } from "../../../../shared/http/respond.ts";
import { decodeMessage, sizeMessage } from "../../codec/message-codec.ts";
import { peerLimits } from "../../limits.ts";
import { PeerError } from "../../peer-error.ts";
import { readableSize } from "../../snapshot/send-snapshot.ts";
import type { SnapshotForm } from "../../snapshot/snapshot-form.ts";
import type { Exchange, HandlerParts } from "./exchange.ts";
import { findMessageRefusal, refuseMethod, refuseStranger, rememberSender } from "./raft-checks.ts";
import { SnapshotBody } from "./snapshot-body.ts";

const UNKNOWN_SENDER = "UNKNOWN_SNAPSHOT_SENDER";

/**
 * POST /raft/snapshot: the length-prefixed message, then the db file up to the end of the body. The
 * leader's records or files may take the place of the db file.
 */
export async function serveSnapshot(
  parts: HandlerParts,
  exchange: Exchange,
  form: SnapshotForm,
): Promise<void> {
  const { request, response } = exchange;
  const { local, metrics } = parts;
  const failures = metrics.labelled.snapshotReceiveFailures;
  if (refuseMethod(exchange, "POST")) {
    failures.cell(UNKNOWN_SENDER).value++;
    return;
  }
  response.setHeader("X-Etcd-Cluster-ID", hexId(local.clusterId));
  if (refuseStranger(parts, exchange)) {
    failures.cell(UNKNOWN_SENDER).value++;
    return;
  }
  rememberSender(parts, exchange);
  const body = new SnapshotBody(request);
  const message = await readHead(parts, exchange, body);
  if (message === undefined) return;
  const inflight = metrics.labelled.snapshotReceivesInflight.cell(hexId(message.from));
  inflight.value++;
  try {
    await receive(parts, exchange, { message, body, form });
  } finally {
    inflight.value--;
  }
}

async function readHead(
  { local, logger, metrics }: HandlerParts,
  { response }: Exchange,
  body: SnapshotBody,
): Promise<Message | undefined> {
  const refuse = (from: bigint, failure: string, text: string) => {
    metrics.labelled.snapshotReceiveFailures.cell(hexId(from)).value++;
    const ids = { "local-member-id": hexId(local.memberId) };
    logger.warn(failure, { ...ids, "remote-snapshot-sender-id": hexId(from), error: text });
    response.setHeader("Connection", "close");
    respondError(response, 400, text);
  };
  let message: Message;
  try {
    message = decodeMessage(await body.readHead(peerLimits.snapshotMessageBytesMax));
  } catch (error) {
    const text = `failed to decode raft message (${messageOf(error)})`;
    refuse(0n, "failed to decode Raft message", text);
    return undefined;
  }
  if (message.type === MessageType.Snap && message.snapshot !== undefined) return message;
  refuse(message.from, "unexpected Raft message type", "wrong raft message type");
  return undefined;
}

interface Arrival {
  readonly message: Message;
  readonly body: SnapshotBody;
  readonly form: SnapshotForm;
}

async function receive(parts: HandlerParts, exchange: Exchange, arrival: Arrival): Promise<void> {
  const { message, body, form } = arrival;
  const { local, host, logger, metrics, clock } = parts;
  const { labelled, peers } = metrics;
  const from = hexId(message.from);
  const startMs = clock.nowMs();
  const fields = {
    "local-member-id": hexId(local.memberId),
    "remote-snapshot-sender-id": from,
    "incoming-snapshot-index": message.snapshot?.metadata.index ?? 0,
    // etcd's lines know no form: there is only one.
    ...(form === "database" ? {} : { form }),
  };
  const messageBytes = sizeMessage(message).bytes;
  logger.info("receiving database snapshot", {
    ...fields,
    "incoming-snapshot-message-size-bytes": messageBytes,
    "incoming-snapshot-message-size": readableSize(messageBytes),
  });
  try {
    await save(parts, arrival);
  } catch (error) {
    logger.warn("failed to save incoming database snapshot", { ...fields, error });
    labelled.snapshotReceiveFailures.cell(from).value++;
    exchange.response.setHeader("Connection", "close");
    const text = `failed to save KV snapshot (${messageOf(error)})`;
    respondError(exchange.response, 500, text);
    return;
  }
  labelled.peerReceivedBytes.cell(from).value += messageBytes + body.contentBytes;
  const tookMs = clock.nowMs() - startMs;
  logger.info("received and saved database snapshot", {
    ...fields,
    "incoming-snapshot-size-bytes": body.contentBytes,
    "incoming-snapshot-size": readableSize(body.contentBytes),
    "download-took": goDuration(tookMs),
  });
  const refusal = findMessageRefusal(parts, message);
  if (refusal !== undefined) {
    host.dropSnapshot(message);
    logger.warn("failed to process Raft message", { ...fields, error: refusal });
    labelled.snapshotReceiveFailures.cell(from).value++;
    respondError(exchange.response, 500, `failed to process raft message (${refusal})`);
    return;
  }
  host.step(message);
  exchange.response.writeHead(204);
  exchange.response.end();
  labelled.snapshotReceiveSuccesses.cell(from).value++;
  peers.snapshotReceive(from).observe((clock.nowMs() - startMs) / 1000);
}

async function save(parts: HandlerParts, { message, body, form }: Arrival): Promise<void> {
  const { snapshots, host } = parts;
  if (parts.isStopped()) throw new PeerError("STOPPED", "server stopped");
  if (snapshots.receiving >= peerLimits.snapshotsInFlightMax) {
    throw new PeerError("REFUSED", "too many snapshots at the same time");
  }
  snapshots.receiving++;
  try {
    if (form === "database") await host.receiveSnapshot(message, body.db());
    else await host.receiveStore(message, { form, source: body });
  } finally {
    snapshots.receiving--;
  }
}
