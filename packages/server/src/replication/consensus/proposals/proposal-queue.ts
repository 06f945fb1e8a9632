import { type ApiErrorName, apiError, type ProposalField, type ProposalUser } from "@kvorum/api";
import { type Clock, QueueMeter } from "@kvorum/base";
import { FairQueue } from "../../../shared/admission/fair-queue.ts";
import { serverLimits } from "../../../shared/limits.ts";
import { isUnwanted, type ProposalOwner } from "../../../state-machine/apply/pending-proposals.ts";
import { isLarge } from "./in-flight-proposals.ts";

/** A request that is not an entry yet. */
export interface WaitingRequest {
  readonly field: ProposalField;
  readonly request: Uint8Array;
  readonly owner: ProposalOwner;
  readonly user: ProposalUser | undefined;
  readonly startMs: number;
}

/**
 * Requests that wait until some earlier ones are applied. Nothing has been done for a queued
 * request yet, so it is skipped if its client has given up. Large and small requests wait in
 * separate lanes, and within each, clients are served round-robin.
 */
export class ProposalQueue {
  readonly #small: FairQueue<WaitingRequest>;
  readonly #large: FairQueue<WaitingRequest>;
  readonly #bytesMax: number;
  #bytes = 0;
  /** How many requests failed without being proposed, including those whose clients gave up. */
  failedCount = 0;

  /** @param bytesMax limit on the bytes of queued requests */
  constructor(bytesMax: number, clock: Clock) {
    this.#bytesMax = bytesMax;
    this.#small = new FairQueue(undefined, new QueueMeter("proposals", clock));
    this.#large = new FairQueue(undefined, new QueueMeter("proposals", clock));
  }

  get bytes(): number {
    return this.#bytes;
  }

  get size(): number {
    return this.#small.size + this.#large.size;
  }

  isEmpty(large: boolean): boolean {
    return this.#lane(large).size === 0;
  }

  /** @throws ApiError tooManyRequests if the queue is full, unless the client has nothing queued */
  add(waiting: WaitingRequest): void {
    const { owner, request } = waiting;
    const client = owner.client ?? this;
    const isFull = this.size >= serverLimits.proposalsWaitingMax || this.#bytes >= this.#bytesMax;
    const lane = this.#lane(isLarge(request));
    if (isFull && lane.has(client)) throw apiError("tooManyRequests");
    lane.add(client, waiting);
    this.#bytes += request.length;
  }

  /** The next request of a lane that is still wanted. Abandoned requests ahead of it fail. */
  take(large: boolean): WaitingRequest | undefined {
    for (;;) {
      const next = this.#lane(large).take();
      if (next === undefined) return undefined;
      this.#bytes -= next.request.length;
      if (!isUnwanted(next.owner)) return next;
      this.failedCount++;
      next.owner.failed(apiError("canceled"));
    }
  }

  /** Fails those that began before `startedBeforeMs`. */
  expire(startedBeforeMs: number): void {
    this.#fail("deadlineExceeded", ({ startMs }) => startMs < startedBeforeMs);
  }

  /** Fails all requests when the node stops. */
  failAll(): void {
    this.#fail("stopped", () => true);
  }

  #lane(large: boolean): FairQueue<WaitingRequest> {
    return large ? this.#large : this.#small;
  }

  #fail(error: ApiErrorName, isChosen: (waiting: WaitingRequest) => boolean): void {
    for (const lane of [this.#small, this.#large]) {
      lane.dropStale(
        (waiting) => isUnwanted(waiting.owner) || isChosen(waiting),
        ({ owner, request }) => {
          this.#bytes -= request.length;
          this.failedCount++;
          owner.failed(apiError(isUnwanted(owner) ? "canceled" : error));
        },
      );
    }
  }
}
