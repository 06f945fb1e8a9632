import { type ApiError, apiError } from "@kvorum/api";
import type { Clock, Timer } from "@kvorum/base";
import type { StreamCall } from "@kvorum/grpc";
import { fail } from "../response/responder.ts";

/** Election time-outs without a leader after which streams that need one end. Source: etcd. */
const LEADERLESS_TICKS_MAX = 3;

/** A long-lived call: a stream, or the handle of a unary call that waits for other clients. */
export type Lasting = Pick<StreamCall, "fail"> & Partial<Pick<StreamCall, "onCancel">>;

/**
 * The open calls that may never end by themselves. A call is ended when the leader that it requires
 * is lost, when its caller loses the permission for it, and when the member stops.
 */
export class OpenStreams {
  readonly #streams = new Map<Lasting, { readonly needsLeader: boolean }>();
  readonly #hasLeader: () => boolean;
  readonly #timer: Timer;
  #leaderlessTicks = 0;
  #isStopped = false;

  constructor(options: {
    readonly clock: Clock;
    readonly electionTimeoutMs: number;
    readonly hasLeader: () => boolean;
  }) {
    this.#hasLeader = options.hasLeader;
    this.#timer = options.clock.every(options.electionTimeoutMs, () => this.#checkLeader());
  }

  /** @throws ApiError "stopped" after the stop */
  add(call: Lasting, options: { readonly needsLeader: boolean }): void {
    if (this.#isStopped) throw apiError("stopped");
    this.#streams.set(call, options);
  }

  delete(call: Lasting): void {
    this.#streams.delete(call);
  }

  /** Ends all calls. Calls that never end would keep the server from draining. */
  stop(): void {
    this.#isStopped = true;
    this.#timer.clear();
    this.endAll(apiError("stopped"));
  }

  endAll(error: ApiError): void {
    this.#fail(error, () => true);
  }

  /** Ends the calls that `isDenied` chooses with "permission denied". */
  deny(isDenied: (call: Lasting) => boolean): void {
    this.#fail(apiError("permissionDenied"), isDenied);
  }

  #checkLeader(): void {
    this.#leaderlessTicks = this.#hasLeader() ? 0 : this.#leaderlessTicks + 1;
    if (this.#leaderlessTicks < LEADERLESS_TICKS_MAX) return;
    this.#fail(apiError("noLeader"), (_call, { needsLeader }) => needsLeader);
  }

  #fail(
    error: ApiError,
    isChosen: (call: Lasting, options: { readonly needsLeader: boolean }) => boolean,
  ) {
    for (const [call, options] of [...this.#streams]) {
      if (!isChosen(call, options)) continue;
      fail(call, error);
      // Stop the handler's work for the call, as if the client had cancelled it.
      call.onCancel?.();
    }
  }
}
