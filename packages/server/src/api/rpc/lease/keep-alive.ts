import { decodeMessage, etcdserverpb } from "@kvorum/api";
import type { LeaseId } from "@kvorum/base";
import type { StreamCall } from "@kvorum/grpc";
import { serverLimits } from "../../../shared/limits.ts";
import { failWith } from "../call/guard.ts";
import type { Responder } from "../response/responder.ts";

const { LeaseKeepAliveRequest, LeaseKeepAliveResponse } = etcdserverpb;

/** The granted TTL in seconds, 0 for a lease that is gone, or the error that ends the stream. */
export type Renewed = number | { readonly error: unknown };

export interface KeepAliveOptions {
  readonly responder: Pick<Responder, "currentRevision" | "withHeader">;
  /** An error that it throws also ends the stream. */
  readonly renew: (id: LeaseId, done: (renewed: Renewed) => void) => void;
}

interface Request {
  id: LeaseId;
  /** Taken before the lease is renewed, as etcd does. */
  readonly revision: number;
  renewed: Renewed | undefined;
}

/**
 * One LeaseKeepAlive call. Leases are renewed concurrently, but responses are sent in order. A
 * client uses one stream for all its leases, and on a follower each renewal takes a round trip.
 */
export class KeepAlive {
  readonly #call: StreamCall;
  readonly #options: KeepAliveOptions;
  /** Still without a response, oldest first. */
  readonly #open: Request[] = [];
  #isHalfClosed = false;
  #isPaused = false;
  /** A request has failed, so no later one is begun. */
  #isFailing = false;
  /** The client has not read the responses so far. */
  #isBackedUp = false;

  constructor(call: StreamCall, options: KeepAliveOptions) {
    this.#call = call;
    this.#options = options;
  }

  serve(): void {
    this.#call.onMessage = (message) => this.#take(message);
    this.#call.onDrain = () => {
      this.#isBackedUp = false;
      this.#applyBackpressure();
    };
    this.#call.onHalfClose = () => {
      this.#isHalfClosed = true;
      this.#respond();
    };
  }

  #take(message: Buffer): void {
    const { responder, renew } = this.#options;
    const request: Request = { id: 0n, revision: responder.currentRevision(), renewed: undefined };
    const done = (renewed: Renewed) => {
      if (typeof renewed !== "number") {
        // The error came from sending the response; the request itself did not fail.
        if (request.renewed !== undefined) throw renewed.error;
        this.#isFailing = true;
      }
      request.renewed = renewed;
      this.#respond();
    };
    this.#open.push(request);
    try {
      request.id = decodeMessage(LeaseKeepAliveRequest, message).ID;
      renew(request.id, done);
    } catch (error) {
      done({ error });
    }
    this.#applyBackpressure();
  }

  #respond(): void {
    const call = this.#call;
    if (call.cancelled) return;
    for (let next = this.#open[0]; next?.renewed !== undefined; next = this.#open[0]) {
      const { id: ID, renewed, revision } = next;
      if (typeof renewed !== "number") {
        // The failed request stays at the head of the queue, so no later one gets a response.
        next.renewed = undefined;
        failWith(call, renewed.error);
        return;
      }
      this.#open.shift();
      const body = LeaseKeepAliveResponse.encode({ header: undefined, ID, TTL: renewed }).finish();
      this.#isBackedUp = !call.write(this.#options.responder.withHeader(body, revision));
    }
    if (this.#isHalfClosed && this.#open.length === 0) call.end();
    else this.#applyBackpressure();
  }

  #applyBackpressure(): void {
    const isFull =
      this.#isFailing || this.#isBackedUp || this.#open.length >= serverLimits.keepAlivesOpenMax;
    if (isFull === this.#isPaused) return;
    this.#isPaused = isFull;
    if (isFull) this.#call.pause();
    else this.#call.resume();
  }
}
