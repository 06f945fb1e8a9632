import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { respondError } from "../../../shared/http/respond.ts";
import { serverLimits } from "../../../shared/limits.ts";
import { BEING_REPAIRED, REPAIR_PATH, REPAIR_STORE_PATH } from "../codec/repair-codec.ts";
import { type EmptyMember, serveWhileEmpty } from "./handlers/join-handlers.ts";
import { type DonationInbox, serveDonation } from "./handlers/repair-handlers.ts";

/**
 * Serves the peer port while the member starts. Requests for a hash or a store are refused at once,
 * and a donor's store goes to the repair. All other requests wait for the member.
 *
 * With InitialCorruptCheck, members that start together each ask the others for a hash before they
 * serve. In etcd they wait for one another until the time-out, then skip those that did not
 * respond.
 */
export class StartingHandler {
  /** Set while the member looks for a cluster to join. No request waits then. */
  empty: EmptyMember | undefined;
  readonly #inbox: () => DonationInbox | undefined;
  readonly #waiting = new Map<IncomingMessage, ServerResponse>();
  #started: RequestListener | undefined;

  /** @param inbox returns one while the member is being repaired */
  constructor(inbox: () => DonationInbox | undefined = () => undefined) {
    this.#inbox = inbox;
  }

  readonly handle: RequestListener = (request, response) => {
    if (this.#started !== undefined) this.#started(request, response);
    else if (this.empty !== undefined) serveWhileEmpty(this.empty, { request, response });
    else if (request.url === "/members/hashkv") respondError(response, 503, "member is starting");
    else if (request.url === REPAIR_PATH)
      respondError(response, 503, this.#inbox() ? BEING_REPAIRED : "it has no store to give yet");
    else if (request.url === REPAIR_STORE_PATH) this.#receive(request, response);
    else if (this.#waiting.size >= serverLimits.earlyConnectionsMax) response.destroy();
    else {
      this.#waiting.set(request, response);
      response.once("close", () => this.#waiting.delete(request));
    }
  };

  /** All requests go to `started` from now on, those that wait first. */
  handOver(started: RequestListener): void {
    this.#started = started;
    for (const [request, response] of this.#waiting) started(request, response);
    this.#waiting.clear();
  }

  /** Requests wait again, since the start begins anew. */
  takeBack(): void {
    this.#started = undefined;
  }

  #receive(request: IncomingMessage, response: ServerResponse): void {
    // A donor that goes away is noticed where its bytes are read.
    request.on("error", () => {});
    response.on("error", () => {});
    const inbox = this.#inbox();
    if (inbox === undefined) response.destroy();
    else void serveDonation(inbox, { request, response });
  }
}
