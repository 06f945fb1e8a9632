import type { ByteSource } from "@kvorum/backends/recordstream";
import { messageOf, rethrowInvariant } from "@kvorum/base";
import type { Snapshot } from "@kvorum/raft";
import { respond, respondError } from "../../../../shared/http/respond.ts";
import { decodeMessage } from "../../codec/message-codec.ts";
import { decodeRepairRequest, encodeRepairJson, TICKET_HEADER } from "../../codec/repair-codec.ts";
import { peerLimits } from "../../limits.ts";
import { PeerError } from "../../peer-error.ts";
import { codingFor } from "../../snapshot/snapshot-form.ts";
import { readBody } from "../http-call.ts";
import { headerOf } from "../peer-headers.ts";
import type { Exchange, HandlerParts } from "./exchange.ts";
import { refuseMethod, refuseStranger } from "./raft-checks.ts";
import { SnapshotBody } from "./snapshot-body.ts";

/** A donor's store as it arrives. */
export interface Donation {
  readonly ticket: string;
  readonly snapshot: Snapshot;
  /** A record stream. */
  readonly source: ByteSource;
}

/** Takes a store for a member that is being repaired. Resolves when the store is durable. */
export type DonationInbox = (donation: Donation) => Promise<void>;

/** POST /members/repair, at a donor. */
export async function serveRepairRequest(parts: HandlerParts, exchange: Exchange): Promise<void> {
  const { request, response } = exchange;
  if (refuseMethod(exchange, "POST") || refuseStranger(parts, exchange)) return;
  const asked = await readBody(request, peerLimits.requestBodyBytesMax)
    .then(decodeRepairRequest)
    .catch((error: unknown) => refuse(exchange, 400, error));
  if (asked === undefined) return;
  const result = parts.host.donate(asked, codingFor(request.headers));
  respond(response, "application/json", encodeRepairJson(result));
}

/** POST /members/repair/store, at a member that is being repaired. Never rejects. */
export async function serveDonation(inbox: DonationInbox, exchange: Exchange): Promise<void> {
  const { request, response } = exchange;
  if (refuseMethod(exchange, "POST")) return;
  const source = new SnapshotBody(request);
  try {
    const { snapshot } = decodeMessage(await source.readHead(peerLimits.snapshotMessageBytesMax));
    if (snapshot === undefined) throw new PeerError("MALFORMED", "a store without a snapshot");
    const ticket = headerOf(request.headers, TICKET_HEADER.toLowerCase());
    await inbox({ ticket, snapshot, source });
    response.writeHead(204).end();
  } catch (error) {
    refuse(exchange, 500, error);
  }
}

/** The rest of the body is not read, so the connection ends with the response. */
function refuse({ response }: Exchange, status: number, error: unknown): undefined {
  rethrowInvariant(error);
  response.setHeader("Connection", "close");
  respondError(response, status, messageOf(error));
}
