import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { respondError } from "../../http/respond.js";
import { serverLimits } from "../../limits.js";

/**
 * Serves the peer port while the member starts. Hash requests are refused at once; all other
 * requests wait for the member.
 *
 * With InitialCorruptCheck, members that start together each ask the others for a hash before they
 * serve. In etcd they wait for one another until the time-out, then skip those that did not answer.
 */
export class StartingHandler {
  readonly #waiting = new Map<IncomingMessage, ServerResponse>();
  #started: RequestListener | undefined;

  readonly handle: RequestListener = (request, response) => {
    if (this.#started !== undefined) this.#started(request, response);
    else if (request.url === "/members/hashkv") respondError(response, 503, "member is starting");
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
}
