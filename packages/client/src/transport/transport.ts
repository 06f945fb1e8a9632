import {
  type ClientDuplexStream,
  type ClientReadableStream,
  type Client as GrpcClient,
  Metadata,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import type { etcdserverpb } from "@kvorum/api";
import type { Clock } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import {
  asClientError,
  type ClientError,
  canceledError,
  closedError,
  deadlineError,
  silentError,
  TOO_MANY_PINGS,
} from "../client-error.js";
import type { CallOptions, ClientOptions, EndpointCallOptions } from "../client-options.js";
import { limits } from "../limits.js";
import { milliseconds, millisecondsOrNone } from "../milliseconds.js";
import { hedged, isHedged } from "../retry/hedged.js";
import { hasTimedOut, isAnswer, mayRetry, type Safety, whyLate } from "../retry/retries.js";
import { RetryThrottle } from "../retry/retry-throttle.js";
import { Authenticator } from "./authenticator.js";
import { type Call, grpcOptions } from "./call.js";
import { Connections, type Use } from "./connections.js";
import { deferCancel } from "./defer-cancel.js";
import { hasRefused, isDialing, isShutDown, whileDialing } from "./dialing.js";
import { listenForAbort, stopListening } from "./listen-for-abort.js";
import type { Method } from "./method.js";
import { unlessAborted } from "./unless-aborted.js";

/** Options of a call that is forwarded for another client. */
export interface RelayedOptions extends EndpointCallOptions {
  /**
   * Replaces the client's own metadata. Without a "token" in it, the client's token is added; an
   * empty token means none.
   */
  readonly metadata?: Readonly<Record<string, string>> | undefined;
}

export interface StreamOptions extends RelayedOptions {
  /** Is sent in addition to the other metadata. */
  readonly addedMetadata?: Readonly<Record<string, string>> | undefined;
}

const OWN_METADATA = { "client-api-version": "3.7" } as const;
const WITH_LEADER = { ...OWN_METADATA, hasleader: "true" } as const;

type CallEnd = Pick<ServiceError, "code" | "details">;
const ANSWERED: CallEnd = { code: status.OK, details: "" };

/**
 * Sends requests to the endpoints round-robin, with deadline, token and failover. The layers above
 * it deal only in messages.
 */
export class Transport {
  readonly clock: Clock;
  readonly onWarning: ClientOptions["onWarning"];
  readonly dialTimeoutMs: number;
  readonly #connections: Connections;
  readonly #authenticator: Authenticator;
  readonly #retries: RetryThrottle;
  readonly #requestTimeoutMs: number | undefined;
  /** Calls in flight. `close` cancels them, since closing a channel would let them run on. */
  readonly #inFlight = new Set<Cancellable>();
  readonly #channelOf = new WeakMap<object, GrpcClient>();
  #isClosed = false;

  /** @throws ClientError "OPTIONS" */
  constructor(options: ClientOptions) {
    this.clock = options.clock ?? nodeClock;
    this.onWarning = options.onWarning;
    this.#connections = new Connections(options);
    this.#authenticator = new Authenticator(options.auth);
    this.#retries = new RetryThrottle(this.clock);
    this.dialTimeoutMs =
      millisecondsOrNone("dialTimeoutMs", options.dialTimeoutMs) ?? limits.dialTimeoutMs;
    this.#requestTimeoutMs = options.requestTimeoutMs;
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get hasSeveralEndpoints(): boolean {
    return this.#connections.count > 1;
  }

  /** Whether a learner has refused, and there are other endpoints. */
  isForAnother(error: ClientError): boolean {
    return error.refusal === "notSupportedForLearner" && this.hasSeveralEndpoints;
  }

  /** One request, one response. @throws ClientError */
  async unary<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    safety: Safety,
    options: RelayedOptions = {},
  ): Promise<Response> {
    const call = this.#begin(options, () => needsLeader(method.path, request));
    let token: string | undefined;
    let tokenRenewals = 0;
    let refusal: ClientError | undefined;
    for (let attempt = 1; ; attempt++) {
      // The login is always safe to retry, whatever the request is.
      let retrySafety: Safety = "read";
      try {
        const metadata = await this.#metadata(call);
        token = metadata.get("token")[0]?.toString();
        retrySafety = safety;
        if (isHedged(options)) return await this.#hedged(method, request, { metadata, call });
        return await this.#attempt(method, request, { metadata, call });
      } catch (cause) {
        // grpc-js's error for a cancelled call depends on how far the call had got.
        if (call.signal?.aborted) throw canceledError(call.signal.reason);
        if (this.#isClosed) throw closedError();
        const error = asClientError(cause);
        const isOwn = call.metadata.token === undefined;
        if (isOwn && this.#authenticator.isStale(error, tokenRenewals)) {
          tokenRenewals++;
          this.#authenticator.forgetIf(token);
          continue;
        }
        const isElsewhere = call.endpoint === undefined && this.isForAnother(error);
        if (!mayRetry(error, retrySafety) && !isElsewhere) throw whyLate(error, refusal);
        refusal = error;
        await this.#beforeRetry(call, error, attempt);
      }
    }
  }

  /** Fetches the user's token now, if there is a user. @throws ClientError */
  async authenticate(options: CallOptions): Promise<void> {
    const call = this.#begin(options);
    for (let attempt = 1; ; attempt++) {
      try {
        await this.#metadata(call);
        return;
      } catch (cause) {
        const error = asClientError(cause);
        const isTransient = mayRetry(error, "read") || this.isForAnother(error);
        if (!isTransient) throw error;
        await this.#beforeRetry(call, error, attempt);
      }
    }
  }

  /**
   * One request, a stream of responses; other endpoints are tried until the first of them has come.
   * @throws (while iterating) ClientError
   */
  async *responses<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    options: EndpointCallOptions = {},
  ): AsyncGenerator<Response, void, undefined> {
    const call = this.#begin(options, () => needsLeader(method.path, request));
    let tokenRenewals = 0;
    for (let attempt = 1, hasBegun = false; ; attempt++) {
      try {
        for await (const response of await this.#serverStream(method, request, call)) {
          hasBegun = true;
          yield response as Response;
        }
        return;
      } catch (cause) {
        if (this.#isClosed) throw closedError();
        const error = asClientError(cause);
        if (hasBegun) throw error;
        if (this.forgetTokenOf(error, tokenRenewals)) {
          tokenRenewals++;
          continue;
        }
        const isTransient = mayRetry(error, "read") || this.isForAnother(error);
        const mayWait = this.#hasChoice(call) || (error.isUnsent && call.deadlineMs !== undefined);
        if (!isTransient || !mayWait) throw error;
        await this.#beforeRetry(call, error, attempt);
      }
    }
  }

  #hasChoice(call: Call): boolean {
    return this.#connections.hasChoice(call.endpoint);
  }

  async #serverStream<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    call: Call,
  ): Promise<ClientReadableStream<Response>> {
    const metadata = await this.#metadata(call);
    const channel = await this.#channel(call, "stream");
    if (this.#isClosed) throw closedError();
    if (call.signal?.aborted) throw canceledError(call.signal.reason);
    // With only one endpoint, a call that has a deadline waits for a connection until then.
    metadata.setOptions({ waitForReady: call.deadlineMs !== undefined && !this.#hasChoice(call) });
    const stream = channel.makeServerStreamRequest(
      method.path,
      method.serialize,
      method.deserialize,
      request,
      metadata,
      grpcOptions(call),
    );
    deferCancel(stream);
    stream.once("status", (end) => this.#note(channel, end, call));
    // A reader that leaves early destroys the stream, which alone would not end the call.
    stream.once("close", () => stream.on("error", () => undefined).cancel());
    this.#trackCall(stream, call.signal);
    return stream;
  }

  /**
   * Opens a bidirectional stream at the next endpoint. Its errors are ServiceErrors.
   * @param broken the stream that it replaces, whose endpoint is always the last choice
   * @throws ClientError
   */
  async bidiStream<Request, Response>(
    method: Method<Request, Response>,
    options: StreamOptions = {},
    broken?: object,
  ): Promise<ClientDuplexStream<Request, Response>> {
    const call = this.#begin(options);
    const metadata = await this.#metadata(call);
    for (const [name, value] of Object.entries(options.addedMetadata ?? {})) {
      metadata.set(name, value);
    }
    let channel = broken && this.#channelOf.get(broken);
    // A stream gets only one attempt, so skip endpoints that have refused.
    let left = this.#hasChoice(call) ? this.#connections.count : 1;
    do {
      if (channel !== undefined) this.#connections.continueAfter(channel);
      channel = await this.#channel(call, "stream");
      if (this.#isClosed) throw closedError();
    } while (--left > 0 && hasRefused(channel));
    const { path, serialize, deserialize } = method;
    const stream = channel.makeBidiStreamRequest(path, serialize, deserialize, metadata);
    deferCancel(stream);
    this.#channelOf.set(stream, channel);
    stream.once("status", (end) => this.#note(channel, end));
    return stream;
  }

  /** A stream of `bidiStream` has left a request unanswered: the next ones go to other endpoints. */
  wasSilent(stream: object): void {
    const channel = this.#channelOf.get(stream);
    if (channel !== undefined) this.#connections.wasSilent(channel);
  }

  /** The next request or stream of the client's user gets a new token. */
  forgetToken(): void {
    this.#authenticator.forget();
  }

  /** If the error means a stale token, forgets the token and returns true. */
  forgetTokenOf(error: ClientError, renewals = 0): boolean {
    if (!this.#authenticator.isStale(error, renewals)) return false;
    this.#authenticator.forget();
    return true;
  }

  close(): void {
    this.#isClosed = true;
    for (const call of this.#inFlight) call.cancel();
    this.#retries.open();
    this.#connections.close();
  }

  /** @param wantsLeader not used for a forwarded call, which brings its own metadata */
  #begin(options: RelayedOptions, wantsLeader = () => true): Call {
    if (this.#isClosed) throw closedError();
    if (options.signal?.aborted) throw canceledError(options.signal.reason);
    const givenMs = milliseconds(options.timeoutMs ?? this.#requestTimeoutMs);
    const timeoutMs = givenMs !== undefined && givenMs > limits.timeoutMsMax ? Infinity : givenMs;
    const now = this.clock.nowMs();
    return {
      endpoint: options.endpoint,
      metadata: options.metadata ?? (wantsLeader() ? WITH_LEADER : OWN_METADATA),
      signal: options.signal,
      deadlineMs: timeoutMs === undefined ? undefined : now + timeoutMs,
      grpcDeadlineMs: timeoutMs === undefined ? undefined : this.clock.wallMs() + timeoutMs,
      dialDeadlineMs: now + this.dialTimeoutMs,
      failedTries: 0,
    };
  }

  async #metadata(call: Call): Promise<Metadata> {
    const metadata = new Metadata();
    for (const [name, value] of Object.entries(call.metadata)) {
      if (value !== "") metadata.set(name, value);
    }
    if (call.metadata.token !== undefined) return metadata;
    const token = await this.#authenticator.token(
      // The login inherits the call's demand for a leader, so a partitioned member refuses at once.
      (method, request) => this.#hedged(method, request, { metadata, call }),
      (promise) => unlessAborted(promise, call, this.clock),
    );
    if (token !== undefined) metadata.set("token", token);
    return metadata;
  }

  #channel(call: Call, use: Use): Promise<GrpcClient> {
    return chooseChannel(call, use, { clock: this.clock, connections: this.#connections });
  }

  #hedged<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    { metadata, call }: Attempt,
  ): Promise<Response> {
    const attempt = (one: Call) => this.#attempt(method, request, { metadata, call: one });
    return hedged(call, { clock: this.clock, connections: this.#connections }, attempt);
  }

  async #attempt<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    { metadata, call }: Attempt,
  ): Promise<Response> {
    const channel = await this.#channel(call, "call");
    call.channel = channel;
    if (this.#isClosed) throw closedError();
    // The caller may have aborted during the wait for a token, a connection or another attempt.
    if (call.signal?.aborted) throw canceledError(call.signal.reason);
    return await new Promise((resolve, reject) => {
      const emitter = channel.makeUnaryRequest(
        method.path,
        method.serialize,
        method.deserialize,
        request,
        metadata,
        grpcOptions(call),
        (error: ServiceError | null, response?: Response) => {
          this.#note(channel, error ?? ANSWERED, call);
          if (error) reject(error);
          else resolve(response!);
        },
      );
      this.#trackCall(emitter, call.signal);
    });
  }

  /** Updates the endpoint's health and the retry throttle from a call's final status. */
  #note(channel: GrpcClient, { code, details }: CallEnd, call?: Call): void {
    const isTelling = call?.hasWaited || call?.metadata === WITH_LEADER;
    if (isTelling && isAnswer(code)) this.#retries.open();
    if (code === status.OK) this.#connections.hasAnswered(channel);
    else if (hasTimedOut(code, call?.signal)) this.#connections.wasSilent(channel);
    else if (code === status.UNAVAILABLE) this.#connections.forgetSilences();
    else if (details === TOO_MANY_PINGS) this.#connections.hasPingedTooOften(channel);
  }

  /** Ends a call when the transport is closed or `signal` fires, unless it has ended before. */
  #trackCall(call: Cancellable, signal: AbortSignal | undefined): void {
    const cancel = () => call.cancel();
    this.#inFlight.add(call);
    listenForAbort(signal, cancel);
    call.once("status", () => {
      this.#inFlight.delete(call);
      stopListening(signal, cancel);
    });
  }

  /** Backs off once every endpoint has failed. @throws ClientError when time or tries are up */
  async #beforeRetry(call: Call, error: ClientError, attempt: number): Promise<void> {
    const isCounted = !error.isUnsent && call.deadlineMs !== Number.POSITIVE_INFINITY;
    if (isCounted && ++call.failedTries >= limits.attemptsMax) throw error;
    const now = this.clock.nowMs();
    const { count } = this.#connections;
    const rounds = call.endpoint === undefined ? attempt / count : attempt;
    // Every endpoint gets one attempt, however long the others took.
    if (call.deadlineMs === undefined && now >= call.dialDeadlineMs && rounds >= 1) throw error;
    if (!Number.isInteger(rounds)) return;
    const untilMs = call.deadlineMs ?? call.dialDeadlineMs;
    const leftMs = untilMs - now;
    const waitMs = Math.min(limits.retryWaitMs * 2 ** (rounds - 1), limits.retryWaitMsMax, leftMs);
    await new Promise<void>((resolve) => this.clock.after(waitMs, resolve));
    // A call for one endpoint learns nothing about the others, nor they about it.
    call.hasWaited = call.endpoint === undefined && !this.#isClosed;
    if (call.hasWaited) await this.#retries.pass(untilMs, call.signal);
    if (call.deadlineMs !== undefined && this.clock.nowMs() >= call.deadlineMs) {
      throw deadlineError(error);
    }
  }
}

/** A call of grpc-js. */
interface Cancellable {
  cancel(): void;
  once(event: "status", listener: () => void): unknown;
}

interface Attempt {
  readonly metadata: Metadata;
  readonly call: Call;
}

/**
 * Picks the channel for an attempt. With several endpoints, it picks one that has connected or
 * refused, so that the call does not wait for a silent one. Nothing is sent meanwhile.
 * @throws ClientError
 */
async function chooseChannel(
  call: Call,
  use: Use,
  { clock, connections }: { readonly clock: Clock; readonly connections: Connections },
): Promise<GrpcClient> {
  const hasChoice = connections.hasChoice(call.endpoint);
  const { deadlineMs = Number.POSITIVE_INFINITY } = call;
  for (let waitedMs = 0; ; waitedMs += limits.nextDialMs) {
    // After the dial timeout, prefer any established connection to a pending one.
    const isPatient = waitedMs < limits.dialTimeoutMs;
    const channel = connections.pick(call.endpoint, isPatient ? use : "call", call.isBusy);
    if (!hasChoice || !isDialing(channel)) return channel;
    await whileDialing(channel, Math.min(limits.nextDialMs, deadlineMs - clock.nowMs()));
    if (connections.isClosed) throw closedError();
    if (isShutDown(channel)) continue;
    if (!isDialing(channel)) return channel;
    connections.wasSlow(channel);
    if (call.signal?.aborted) throw canceledError(call.signal.reason);
    // grpc-js then fails the call with its own deadline error.
    if (clock.nowMs() >= deadlineMs) return channel;
    if (call.deadlineMs === undefined && waitedMs >= limits.connectTimeoutMs) throw silentError();
  }
}

const OF_ONE_MEMBER =
  /^\/etcdserverpb\.Maintenance\/(Status|Hash|HashKV|Snapshot|Defragment)$|^\/kvorumpb\.Diagnostics\//;

/**
 * Whether a member without a leader should refuse the request at once, so that it fails over. False
 * for requests that a member answers alone, which are needed to rescue a cluster without a quorum.
 */
function needsLeader(path: string, request: unknown): boolean {
  switch (path) {
    case "/etcdserverpb.KV/Range":
    case "/etcdserverpb.KV/RangeStream":
    case "/kvorumpb.Diagnostics/KeyHistory":
      return !(request as etcdserverpb.RangeRequest).serializable;
    case "/etcdserverpb.KV/Txn":
      return !isSerializable(request as etcdserverpb.TxnRequest);
    case "/etcdserverpb.Cluster/MemberList":
      return (request as etcdserverpb.MemberListRequest).linearizable;
    default:
      return !OF_ONE_MEMBER.test(path);
  }
}

/** Source: etcd, IsTxnSerializable. */
function isSerializable({ success, failure }: etcdserverpb.TxnRequest): boolean {
  return [...success, ...failure].every(
    ({ request }) => request?.$case === "requestRange" && request.value.serializable,
  );
}
