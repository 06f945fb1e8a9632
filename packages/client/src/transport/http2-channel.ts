import type { Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { type ClientError, closedError, silentError, unconnectedError } from "../client-error.ts";
import type { ClientOptions } from "../client-options.ts";
import { limits } from "../limits.ts";
import { millisecondsOrNone } from "../milliseconds.ts";
import { droppedError } from "./call-status.ts";
import { type Channel, type ChannelState, messageLimitsOf } from "./channel.ts";
import { type Credentials, credentialsFor } from "./credentials.ts";
import { Dial, type Dialed, startSilenceTimer } from "./dial.ts";
import type { Endpoint } from "./endpoint.ts";
import {
  GrpcCall,
  type GrpcCallOptions,
  type MessageLimits,
  type QueuedCall,
} from "./grpc-call.ts";
import { Http2Connection } from "./http2-connection.ts";
import type { Method } from "./method.ts";

/**
 * Carries the calls to one endpoint, on one connection at a time. It dials only when it is used.
 *
 *     idle --use--> dialing --the server's settings--> ready --connection ends--> idle
 *                      |
 *                      +--error--> failed --backoff--> idle
 *
 * Calls wait while it is dialing, and while its connection has no free stream. While it has failed,
 * they fail at once with the dial's error.
 *
 * A write that is sent into a dead connection can't be repeated. So after a connection has been idle,
 * all calls but reads wait for one round trip, which shows that it still works.
 */
export class Http2Channel implements Channel {
  readonly #endpoint: Endpoint;
  readonly #options: ClientOptions;
  readonly #messageLimits: MessageLimits;
  /** Kept across dials: building them from the system's CA bundle takes 100 ms or more. */
  readonly #credentials: Credentials | undefined;
  /** The ping interval of the next connection. */
  #keepaliveMs: number;
  #dial: { readonly attempt: Dial; readonly timer: Timer } | undefined;
  #latest: Http2Connection | undefined;
  /** The latest connection, and earlier ones that still finish their calls. */
  readonly #connections = new Set<Http2Connection>();
  /** The calls that wait for a stream, oldest first. */
  readonly #queue = new Set<QueuedCall>();
  /** Wakes those who wait for the dial's end. */
  readonly #dialWaiters = new Set<() => void>();
  #isQueueDue = false;
  /** The latest dial's failure, until a dial succeeds. */
  #failure: Failure | undefined;
  #isClosed = false;

  /** @throws ClientError "OPTIONS" */
  constructor(endpoint: Endpoint, options: ClientOptions) {
    this.#endpoint = endpoint;
    this.#options = options;
    this.#credentials = credentialsFor(endpoint, options);
    const keepaliveMs = millisecondsOrNone("keepaliveTimeMs", options.keepaliveTimeMs);
    this.#keepaliveMs = Math.max(keepaliveMs ?? 0, limits.keepaliveTimeMs);
    this.#messageLimits = messageLimitsOf(options);
  }

  get state(): ChannelState {
    if (this.#isClosed) return "closed";
    if (this.#latest?.isUsable) return "ready";
    if (this.#dial !== undefined) return "dialing";
    return this.#failure && nodeClock.nowMs() < this.#failure.untilMs ? "failed" : "idle";
  }

  get hasFailed(): boolean {
    return this.#failure !== undefined;
  }

  connect(): Exclude<ChannelState, "idle"> {
    const { state } = this;
    if (state !== "idle") return state;
    const startMs = nodeClock.nowMs();
    const attempt = new Dial(this.#endpoint.address, {
      credentials: this.#credentials,
      onConnected: (dialed) => this.#connected(dialed, nodeClock.nowMs() - startMs),
      onFailed: (error) => {
        const doubledMs = Math.max(limits.reopenWaitMs, 2 * (this.#failure?.backoffMs ?? 0));
        this.#failed(() => unconnectedError(error), Math.min(doubledMs, limits.redialWaitMsMax));
      },
    });
    const { clock = nodeClock } = this.#options;
    const timer = startSilenceTimer(clock, limits.connectTimeoutMs, () => {
      this.#failed(silentError, 0);
    });
    this.#dial = { attempt, timer };
    return "dialing";
  }

  call<Request, Response>(
    method: Method<Request, Response>,
    options: GrpcCallOptions,
  ): GrpcCall<Request, Response> {
    const call = new GrpcCall(method, options, this.#messageLimits);
    const state = this.connect();
    if (state === "ready") this.#latest!.checkIfIdle();
    if (state === "ready" && this.#mayStart(call, options)) call.start(this.#latest!);
    else if (state === "ready" || state === "dialing") call.waitIn(this.#queue);
    else call.fail(state === "closed" ? closedError() : this.#failure!.errorOf());
    return call;
  }

  whileDialing(waitMs: number): Promise<void> {
    return new Promise((resolve) => {
      const goOn = (): void => {
        timer.clear();
        this.#dialWaiters.delete(goOn);
        resolve();
      };
      const timer = nodeClock.after(waitMs, goOn);
      this.#dialWaiters.add(goOn);
    });
  }

  close(): void {
    this.#isClosed = true;
    this.#failed(closedError, 0);
    for (const connection of this.#connections) connection.close(closedError);
  }

  #connected(dialed: Dialed, dialMs: number): void {
    this.#endDial();
    this.#failure = undefined;
    const keepaliveMs = this.#keepaliveMs;
    const { target, serverName, tls } = this.#endpoint;
    const ownName = tls === "never" ? undefined : (this.#options.tls?.serverName ?? serverName);
    const connection = new Http2Connection(dialed, {
      authority: ownName || ("path" in this.#endpoint.address ? "localhost" : target),
      dialMs,
      keepaliveMs,
      keepaliveTimeoutMs: this.#options.keepaliveTimeoutMs ?? limits.keepaliveTimeoutMs,
      onTooManyPings: () => {
        this.#keepaliveMs = Math.max(this.#keepaliveMs, 2 * keepaliveMs);
      },
      onChange: () => this.#serveQueueSoon(),
      onChecked: () => this.#startWaiting(),
      onClosed: () => {
        this.#connections.delete(connection);
        this.#serveQueueSoon();
      },
    });
    this.#latest = connection;
    this.#connections.add(connection);
    this.#startWaiting();
  }

  #startWaiting(): void {
    const connection = this.#latest!;
    for (const call of this.#queue) {
      if (call.isBidirectional && connection.isUsable) call.start(connection);
    }
    this.#serveQueue();
  }

  /** A renewal must not wait behind a burst of calls, or its lease would expire. */
  #mayStart({ isBidirectional }: QueuedCall, { isRepeatable }: GrpcCallOptions): boolean {
    if (this.#latest!.isBeingChecked && !isRepeatable) return false;
    return isBidirectional || (this.#queue.size === 0 && this.#latest!.hasFreeStream);
  }

  /** Waits for the next turn, by which nghttp2 has sent the frames of the calls that have ended. */
  #serveQueueSoon(): void {
    if (this.#queue.size === 0 || this.#isQueueDue) return;
    this.#isQueueDue = true;
    nodeClock.soon(() => {
      this.#isQueueDue = false;
      this.#serveQueue();
    });
  }

  #serveQueue(): void {
    const connection = this.#latest!;
    for (const call of this.#queue) {
      if (this.#dial !== undefined) return;
      if (connection.isUsable) {
        if (connection.isBeingChecked || !connection.hasFreeStream) return;
        call.start(connection);
      } else if (connection.isRetired) this.connect();
      // Its server may be gone, so the call goes back to the transport, which picks an endpoint.
      else call.fail(unconnectedError(droppedError()));
    }
  }

  #failed(errorOf: () => ClientError, backoffMs: number): void {
    this.#endDial();
    this.#failure = { errorOf, backoffMs, untilMs: nodeClock.nowMs() + backoffMs };
    for (const call of this.#queue) call.fail(errorOf());
  }

  #endDial(): void {
    this.#dial?.attempt.cancel();
    this.#dial?.timer.clear();
    this.#dial = undefined;
    for (const goOn of this.#dialWaiters) goOn();
  }
}

interface Failure {
  readonly errorOf: () => ClientError;
  readonly backoffMs: number;
  /** When the endpoint may be dialed again, on the machine's monotonic clock. */
  readonly untilMs: number;
}
