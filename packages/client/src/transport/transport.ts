import type { etcdserverpb } from "@kvorum/api";
import { type Clock, Fifo } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { Status } from "@kvorum/grpc/wire";
import {
  asClientError,
  ClientError,
  canceledError,
  closedError,
  deadlineError,
  isSilentError,
  silentError,
  statusError,
  unknownOutcomeError,
} from "../client-error.ts";
import type { CallOptions, ClientOptions, EndpointCallOptions } from "../client-options.ts";
import { refuseFence } from "../fence.ts";
import { limits } from "../limits.ts";
import { milliseconds, millisecondsOrNone } from "../milliseconds.ts";
import { hedged, isHedged } from "../retry/hedged.ts";
import {
  hasTimedOut,
  isPatient,
  isServed,
  mayRetry,
  type Safety,
  whyLate,
} from "../retry/retries.ts";
import { RetryThrottle } from "../retry/retry-throttle.ts";
import { Authenticator } from "./authenticator.ts";
import type { Call } from "./call.ts";
import { isRefusedStream } from "./call-status.ts";
import type { Metadata } from "./carrier.ts";
import type { Channel } from "./channel.ts";
import { Connections, probe, type Use } from "./connections.ts";
import type { GrpcCall } from "./grpc-call.ts";
import { encode, type Method } from "./method.ts";
import { unlessAborted } from "./unless-aborted.ts";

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
  /** The same for a request that is marked `withPatience`. */
  readonly #patientTimeoutMs: number | undefined;
  readonly #channelOf = new WeakMap<object, Channel>();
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
    const isUnlimited = options.dialTimeoutMs === undefined;
    this.#patientTimeoutMs = options.requestTimeoutMs ?? (isUnlimited ? Infinity : undefined);
  }

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get endpointCount(): number {
    return this.#connections.count;
  }

  get hasSeveralEndpoints(): boolean {
    return this.#connections.count > 1;
  }

  /** Whether a learner has refused, and there are other endpoints. */
  isForAnother(error: ClientError): boolean {
    return error.refusal === "notSupportedForLearner" && this.hasSeveralEndpoints;
  }

  /**
   * One request, one response. It has read `request` and `options` by the time that it returns.
   * @throws ClientError
   */
  async unary<Request, Response>(
    method: Method<Request, Response>,
    request: Request,
    safety: Safety,
    options: RelayedOptions = {},
  ): Promise<Response> {
    if (safety === "write") refuseFence(options);
    const call = this.#begin(options, !options.metadata && needsLeader(method.path, request));
    const message = encode(method, request);
    const isPlain = options.metadata === undefined && !this.#authenticator.hasUser;
    const hasHedging = isHedged(options);
    let token: string | undefined;
    let tokenRenewals = 0;
    let refusal: ClientError | undefined;
    for (let attempt = 1; ; attempt++) {
      // The login is always safe to retry, whatever the request is.
      let retrySafety: Safety = "read";
      try {
        const metadata = isPlain ? call.metadata : await this.#metadata(call);
        token = metadata.token;
        retrySafety = safety;
        const sent = { message, metadata, call, safety };
        return await (hasHedging ? this.#hedged(method, sent) : this.#attempt(method, sent));
      } catch (cause) {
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
        if (!mayRetry(error, retrySafety) && !isElsewhere) {
          throw error.isDropped ? unknownOutcomeError(error) : whyLate(error, refusal);
        }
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
    options: EndpointCallOptions & { readonly acceptStale?: boolean | undefined } = {},
  ): AsyncGenerator<Response, void, undefined> {
    const call = this.#begin(options, !options.acceptStale && needsLeader(method.path, request));
    const message = encode(method, request);
    let tokenRenewals = 0;
    for (let attempt = 1, hasBegun = false; ; attempt++) {
      try {
        for await (const response of this.#serverStream(method, message, call)) {
          hasBegun = true;
          yield response;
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
        if (!isTransient || !(mayWait || error.isDropped)) throw error;
        await this.#beforeRetry(call, error, attempt);
      }
    }
  }

  #hasChoice(call: Call): boolean {
    return this.#connections.hasChoice(call.endpoint);
  }

  async *#serverStream<Request, Response>(
    method: Method<Request, Response>,
    message: Uint8Array,
    call: Call,
  ): AsyncGenerator<Response, void, undefined> {
    const metadata = await this.#metadata(call);
    const channel = await this.#channel(call, "stream");
    yield* allResponses(this.#start(method, { message, metadata, call, safety: "read" }, channel));
  }

  /**
   * Opens a bidirectional stream at the next endpoint.
   * @param broken the stream that it replaces, whose endpoint is always the last choice
   * @throws ClientError
   */
  async bidiStream<Request, Response>(
    method: Method<Request, Response>,
    options: StreamOptions = {},
    broken?: object,
  ): Promise<GrpcCall<Request, Response>> {
    const call = this.#begin(options);
    call.failedAt = broken && this.#channelOf.get(broken);
    const metadata = { ...(await this.#metadata(call)), ...options.addedMetadata };
    let channel: Channel;
    // A stream gets only one attempt, so skip endpoints that have refused.
    let left = this.#hasChoice(call) ? this.#connections.count : 1;
    do {
      channel = await this.#channel(call, "stream");
      call.failedAt = channel;
      if (this.#isClosed) throw closedError();
    } while (--left > 0 && channel.state === "failed");
    const chosen = channel;
    const stream = chosen.call(method, {
      metadata,
      onStatus: (error) => this.#note(chosen, error),
    });
    this.#channelOf.set(stream, chosen);
    return stream;
  }

  /**
   * A stream of `bidiStream` has left a request without a response: the next ones go to other
   * endpoints.
   */
  wasSilent(stream: object): void {
    const channel = this.#channelOf.get(stream);
    if (channel !== undefined) this.#connections.wasSilent(channel);
  }

  /** Finds out whether the connection of a stream of `bidiStream` is dead. */
  checkConnection(stream: object, onDone: (isDropped: boolean) => void): void {
    probe(this.#channelOf.get(stream)!, (error) => onDone(error?.isDropped === true));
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
    this.#retries.open();
    this.#connections.close();
  }

  /** @param wantsLeader not used for a forwarded call, which brings its own metadata */
  #begin(options: RelayedOptions, wantsLeader = true): Call {
    if (this.#isClosed) throw closedError();
    if (options.signal?.aborted) throw canceledError(options.signal.reason);
    const defaultMs = isPatient(options) ? this.#patientTimeoutMs : this.#requestTimeoutMs;
    const givenMs = milliseconds(options.timeoutMs ?? defaultMs);
    const timeoutMs = givenMs !== undefined && givenMs > limits.timeoutMsMax ? Infinity : givenMs;
    const now = this.clock.nowMs();
    return {
      endpoint: options.endpoint,
      metadata: options.metadata ?? (wantsLeader ? WITH_LEADER : OWN_METADATA),
      signal: options.signal,
      deadlineMs: timeoutMs === undefined ? undefined : now + timeoutMs,
      attemptDeadlineMs: timeoutMs === undefined ? undefined : nodeClock.nowMs() + timeoutMs,
      dialDeadlineMs: now + this.dialTimeoutMs,
      attemptStartMs: now,
      failedTries: 0,
      drops: 0,
    };
  }

  async #metadata(call: Call): Promise<Metadata> {
    const isOwn = call.metadata === WITH_LEADER || call.metadata === OWN_METADATA;
    const metadata = isOwn ? call.metadata : sendable(call.metadata);
    if (call.metadata.token !== undefined) return metadata;
    const token = await this.#authenticator.token(
      // The login inherits the call's demand for a leader, so a partitioned member refuses at once.
      (method, request) =>
        this.#hedged(method, { message: encode(method, request), metadata, call, safety: "read" }),
      (promise) => unlessAborted(promise, call, this.clock),
    );
    return token === undefined ? metadata : { ...metadata, token: checked("token", token) };
  }

  #channel(call: Call, use: Use): Promise<Channel> {
    return chooseChannel(call, use, { clock: this.clock, connections: this.#connections });
  }

  #hedged<Request, Response>(method: Method<Request, Response>, first: Attempt): Promise<Response> {
    const attempt = (call: Call) => this.#attempt(method, { ...first, call });
    return hedged(first.call, { clock: this.clock, connections: this.#connections }, attempt);
  }

  /** With one endpoint there is nothing to wait for, so the call begins before this returns. */
  #attempt<Request, Response>(
    method: Method<Request, Response>,
    attempt: Attempt,
  ): Promise<Response> {
    const { call } = attempt;
    if (this.#hasChoice(call)) {
      return this.#channel(call, "call").then((channel) => this.#send(method, attempt, channel));
    }
    return this.#send(method, attempt, this.#connections.pick(call.endpoint));
  }

  #send<Request, Response>(method: Method<Request, Response>, attempt: Attempt, channel: Channel) {
    attempt.call.channel = channel;
    return onlyResponse(this.#start(method, attempt, channel));
  }

  /** @throws ClientError */
  #start<Request, Response>(
    method: Method<Request, Response>,
    { message, metadata, call, safety }: Attempt,
    channel: Channel,
  ): GrpcCall<Request, Response> {
    const { signal, attemptDeadlineMs: deadlineMs } = call;
    if (this.#isClosed) throw closedError();
    // The caller may have aborted during the wait for a token, a connection or another attempt.
    if (signal?.aborted) throw canceledError(signal.reason);
    const onStatus = (error: ClientError | undefined) => this.#note(channel, error, call);
    const isRepeatable = safety === "read";
    return channel.call(method, { message, isRepeatable, metadata, deadlineMs, signal, onStatus });
  }

  /** Updates the endpoint's health and the retry throttle from a call's final status. */
  #note(channel: Channel, error: ClientError | undefined, call?: Call): void {
    const code = error?.grpcCode ?? Status.OK;
    if (call !== undefined && error !== undefined) call.failedAt = channel;
    const isTelling = call?.hasWaited || call?.metadata === WITH_LEADER;
    if (isTelling && isServed(code)) this.#retries.open();
    if (code === Status.OK) this.#connections.hasResponded(channel);
    else if (hasTimedOut(code, call?.signal)) this.#connections.wasSilent(channel);
    else if (code === Status.UNAVAILABLE) this.#connections.forgetSilences();
  }

  /** Backs off once every endpoint has failed. @throws ClientError when time or tries are up */
  async #beforeRetry(call: Call, error: ClientError, attempt: number): Promise<void> {
    const isCounted = !error.isUnsent && call.deadlineMs !== Number.POSITIVE_INFINITY;
    if (isCounted && ++call.failedTries >= limits.attemptsMax) throw error;
    const now = this.clock.nowMs();
    const { count } = this.#connections;
    // An endpoint's old connection says nothing about a new one, so it costs no time and no wait.
    const isExcused = error.isDropped && call.drops++ < count;
    if (isExcused) call.dialDeadlineMs += now - call.attemptStartMs;
    else extendRetries(call, error, now - call.attemptStartMs);
    const tries = attempt - Math.min(call.drops, count);
    const rounds = call.endpoint === undefined ? tries / count : tries;
    // Every endpoint gets one attempt, however long the others took.
    const isLate = call.deadlineMs === undefined && now >= call.dialDeadlineMs;
    if (isLate && rounds >= 1 && !isExcused) throw error;
    call.attemptStartMs = now;
    if (isExcused || !Number.isInteger(rounds)) return;
    const untilMs = call.deadlineMs ?? call.dialDeadlineMs;
    const leftMs = untilMs - now;
    const waitMs = Math.min(limits.retryWaitMs * 2 ** (rounds - 1), limits.retryWaitMsMax, leftMs);
    await new Promise<void>((resolve) => this.clock.after(waitMs, resolve));
    // A call for one endpoint learns nothing about the others, nor they about it.
    call.hasWaited = call.endpoint === undefined && !this.#isClosed;
    if (call.hasWaited) await this.#retries.pass(untilMs, call.signal);
    call.attemptStartMs = this.clock.nowMs();
    if (call.deadlineMs !== undefined && call.attemptStartMs >= call.deadlineMs) {
      throw deadlineError(error);
    }
  }
}

/**
 * The time for retries begins with a call's first failure, since the call may have waited long
 * behind others. A proxy may refuse a queued stream at each new connection,
 * so those waits never count. A silent dial has used the time up.
 */
function extendRetries(call: Call, error: ClientError, attemptMs: number): void {
  const isRefused = isRefusedStream(error);
  if (isRefused || !(call.hasFailed || isSilentError(error))) call.dialDeadlineMs += attemptMs;
  call.hasFailed ||= !isRefused;
}

interface Attempt {
  /** The encoded request. */
  readonly message: Uint8Array;
  readonly metadata: Metadata;
  readonly call: Call;
  readonly safety: Safety;
}

/** The response of a unary call. @throws ClientError */
function onlyResponse<Request, Response>(call: GrpcCall<Request, Response>): Promise<Response> {
  return new Promise((resolve, reject) => {
    let response: Response | undefined;
    call.onMessage = (message) => {
      if (response === undefined) response = message;
      else call.fail(statusError(Status.UNIMPLEMENTED, "Too many responses received"));
    };
    call.onEnd = (error) => {
      if (error !== undefined) reject(error);
      else if (response !== undefined) resolve(response);
      else reject(statusError(Status.UNIMPLEMENTED, "No message received"));
    };
  });
}

/**
 * The responses of a call. It is paused while some are unread, and cancelled if the reader leaves.
 * @throws ClientError
 */
async function* allResponses<Request, Response>(
  call: GrpcCall<Request, Response>,
): AsyncGenerator<Response, void, undefined> {
  const unread = new Fifo<Response>();
  let end: { readonly error: ClientError | undefined } | undefined;
  let wake = (): void => undefined;
  call.onMessage = (response) => {
    if (unread.length > 0) call.pause();
    unread.push(response);
    wake();
  };
  call.onEnd = (error) => {
    end = { error };
    wake();
  };
  try {
    for (;;) {
      while (unread.length > 0) yield unread.shift()!;
      if (end?.error !== undefined) throw end.error;
      if (end !== undefined) return;
      call.resume();
      await new Promise<void>((resolve) => {
        wake = resolve;
      });
    }
  } finally {
    call.cancel();
  }
}

/** Forwarded metadata without its empty values. @throws ClientError */
function sendable(metadata: Metadata): Metadata {
  const entries = Object.entries(metadata).filter(([, value]) => value !== "");
  return Object.fromEntries(entries.map(([name, value]) => [name, checked(name, value)]));
}

/** The error leaves the value out, since it may be a secret. @throws ClientError "UNKNOWN" */
function checked(name: string, value: string): string {
  if (/^[ -~]*$/.test(value)) return value;
  const text = `the ${name} has a character that is not printable ASCII, such as a line break`;
  throw new ClientError("UNKNOWN", `${text}: remove it`);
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
): Promise<Channel> {
  const hasChoice = connections.hasChoice(call.endpoint);
  const { deadlineMs = Number.POSITIVE_INFINITY } = call;
  if (hasChoice && call.failedAt !== undefined) connections.continueAfter(call.failedAt);
  for (let waitedMs = 0; ; waitedMs += limits.nextDialMs) {
    // After the dial timeout, prefer any established connection to a pending one.
    const isEarly = waitedMs < limits.dialTimeoutMs;
    const channel = connections.pick(call.endpoint, isEarly ? use : "call", call.isBusy);
    if (!hasChoice || channel.connect() !== "dialing") return channel;
    await channel.whileDialing(Math.min(limits.nextDialMs, deadlineMs - clock.nowMs()));
    if (connections.isClosed) throw closedError();
    if (channel.state !== "dialing") return channel;
    connections.wasSlow(channel);
    if (call.signal?.aborted) throw canceledError(call.signal.reason);
    // The attempt then fails by its own deadline.
    if (clock.nowMs() >= deadlineMs) return channel;
    if (call.deadlineMs === undefined && waitedMs >= limits.connectTimeoutMs) throw silentError();
  }
}

const OF_ONE_MEMBER =
  /^\/etcdserverpb\.Maintenance\/(Status|Hash|HashKV|Defragment)$|^\/kvorumpb\.Diagnostics\//;

/**
 * Whether a member without a leader should refuse the request at once, so that it fails over. False
 * for requests that a member serves alone, which are needed to rescue a cluster without a quorum.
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
