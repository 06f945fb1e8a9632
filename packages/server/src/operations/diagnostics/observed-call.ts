import type { ApiError, etcdserverpb, RawResponse } from "@kvorum/api";
import { type Clock, lastingCopy } from "@kvorum/base";
import { Status, type StatusCode } from "@kvorum/grpc";
import type { CallRecord, HookedCall, Watchers } from "../../api/rpc/call/call-hook.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import type { AppliedResponse } from "../../state-machine/apply/applied-response.ts";
import type { Waiter } from "../../state-machine/auth/tokens/tokens.ts";
import type { AuditedCall, AuditLog, Outcome } from "./audit/audit-log.ts";
import type { Client, Clients } from "./clients.ts";
import { isRead, type ObservedMethod } from "./observed-method.ts";
import { NO_STATS, type RequestStats, requestStats } from "./request-stats.ts";
import type { CallSpan, CallTracer } from "./tracing/call-tracer.ts";
import type { Row } from "./traffic/top-table.ts";
import type { CountedCall, Traffic } from "./traffic/traffic.ts";

/** Where the events of calls go. */
export interface Observers {
  readonly clients: Clients;
  readonly traffic: Traffic;
  readonly logger: Logger;
  readonly clock: Clock;
  /** --warning-unary-request-duration */
  readonly slowRequestMs: number;
  audit: AuditLog | undefined;
  tracer: CallTracer | undefined;
}

/** A larger request is released once it is applied, since a client may stall its response. */
const KEPT_REQUEST_BYTES_MAX = 64 * 1024;
/** Slow requests that are logged in a second. Under overload every request is slow. */
const SLOW_LINES_PER_SECOND_MAX = 10;

/**
 * One call, from its start to its end. By default it is the only object that the diagnostics
 * allocate for a call.
 */
export class ObservedCall implements CallRecord, CountedCall, AuditedCall {
  readonly method: ObservedMethod;
  readonly client: Client;
  isConsole = false;
  requests = 0;
  receivedBytes = 0;
  sentBytes = 0;
  errors = 0;
  prefix: Row | undefined = undefined;
  prefixScale = 1;
  request: Buffer | undefined = undefined;
  via: string | undefined = undefined;
  isProposed = false;
  ticket: unknown = undefined;
  readonly #observers: Observers;
  readonly #call: HookedCall;
  #kind: "unary" | "stream" | "local" = "local";
  #user: string | undefined = undefined;
  #span: CallSpan | undefined = undefined;
  #isAudited = false;
  #responseCount = 0;
  #succeeded: boolean | undefined = undefined;
  #stats: RequestStats | undefined = undefined;

  constructor(observers: Observers, method: ObservedMethod, call: HookedCall) {
    this.#observers = observers;
    this.method = method;
    this.#call = call;
    this.client = observers.clients.of(call.peer);
    // The token may be gone by the time the call ends.
    if (!method.isHot || observers.audit) this.user();
  }

  /** Starts a client's call. A local request skips this, and is only audited. */
  begin(request: Buffer | undefined): this {
    this.#span = this.#observers.tracer?.begin(this.method, this.#call);
    if (request === undefined) {
      this.#kind = "stream";
      this.#classify();
      return this;
    }
    this.#kind = "unary";
    this.request = this.method.isLongLived ? lastingCopy(request) : request;
    this.requests = 1;
    this.receivedBytes = request.length;
    return this;
  }

  /** A signed token is known only once it is verified, and another once its login is applied. */
  user(): string | undefined {
    this.#user ??= this.#observers.clients.userOf(this.#call.metadata);
    return this.#user;
  }

  verifyUser(waiter: Waiter): Promise<string | undefined> | undefined {
    return this.#observers.clients.verify(this.#call.metadata, waiter);
  }

  identity(): string {
    return this.user() ?? this.client.certificate ?? "";
  }

  received(message: Buffer, bytes = message.length): void {
    const { traffic, audit } = this.#observers;
    traffic.touch(this);
    this.requests++;
    this.receivedBytes += bytes;
    if (this.method.isWatch) {
      traffic.findWatchedPrefix(this, message);
      return;
    }
    traffic.findPrefix(this, message);
    // The audit line of a refused stream names its key.
    if (audit && this.method.keyTags.length > 0) this.request ??= lastingCopy(message);
  }

  sent(bytes: number): void {
    if (this.#kind === "stream") this.#observers.traffic.touch(this);
    this.sentBytes += bytes;
  }

  proposed(): void {
    this.isProposed = true;
  }

  applied(response: AppliedResponse): void {
    if (this.#observers.audit) this.#audit({ code: Status.OK, message: "", response });
    if (response.kind === "txn") this.#succeeded = response.succeeded;
    if (this.request === undefined || this.request.length <= KEPT_REQUEST_BYTES_MAX) return;
    if (this.#kind === "unary") this.#classify();
    this.#requestStats();
    this.request = undefined;
  }

  failed(error: ApiError): void {
    this.#audit(error);
  }

  responded(response: RawResponse): void {
    if (response.kind === "range") this.#responseCount = response.count;
    else if (response.kind === "deleteRange") this.#responseCount = response.deleted;
    else if (response.kind === "txn") this.#succeeded = response.succeeded;
  }

  found(count: number): void {
    this.#responseCount = count;
  }

  watches(watchers: Watchers): void {
    this.#observers.traffic.watches(this, watchers);
  }

  watchDenied(request: etcdserverpb.WatchCreateRequest, error: ApiError): void {
    this.#observers.traffic.touch(this);
    this.errors++;
    this.#observers.audit?.watchDenied(this, request, error);
  }

  ended(code: StatusCode, message: string, tookMs: number): void {
    const { audit, traffic, logger, slowRequestMs } = this.#observers;
    // If the client has left a proposed write, the line waits for the write's outcome.
    if (audit && !(this.isProposed && this.#call.cancelled)) this.#audit({ code, message });
    if (this.#kind === "local") return;
    this.#span?.end(code, message);
    if (this.#kind === "stream") traffic.closed(this);
    else if (tookMs > slowRequestMs) this.#log("warn", code, tookMs);
    else if (logger.isDebug) this.#log("debug", code, tookMs);
    // Cancelling is the normal way to end a watch or a keep-alive stream.
    const isNormal = code === Status.OK || (code === Status.CANCELLED && this.#kind === "stream");
    if (!isNormal) this.errors++;
    const times = this.#kind === "unary" ? traffic.sample(this) : 1;
    if (times === 0) return;
    if (this.#kind === "unary" && this.request !== undefined) this.#classify();
    traffic.count(this, times);
  }

  /** Finds the call's traffic rows. For a unary call this is left until it is in the sample. */
  #classify(): void {
    const { method, request } = this;
    // Any client can send this mark, so it only moves reads to a row of their own.
    const isMarked = this.#call.metadata.get("kvorum-console") === "1";
    this.isConsole = method.isTraffic || (isMarked && isRead(method, request));
    if (request !== undefined) this.#observers.traffic.findPrefix(this, request);
  }

  #audit(outcome: Outcome): void {
    this.#isAudited ||= this.#observers.audit?.call(this, outcome) === true;
  }

  #requestStats(): RequestStats {
    this.#stats ??= requestStats(this.method.name, this.request!, this.#succeeded);
    return this.#stats;
  }

  #log(level: "debug" | "warn", code: StatusCode, tookMs: number): void {
    const { logger, clock } = this.#observers;
    const linesMax = logger.isDebug ? undefined : SLOW_LINES_PER_SECOND_MAX;
    if (logger.drops?.(level, "request stats", linesMax)) return;
    const stats = this.#requestStats();
    logger[level]("request stats", {
      "start time": new Date(clock.wallMs() - tookMs),
      "time spent": `${tookMs.toFixed(3)}ms`,
      remote: this.#call.peer.address,
      "response type": this.method.path,
      "request count": stats.count,
      "request size": stats.sizeBytes,
      "response count": stats === NO_STATS ? -1 : this.#responseCount,
      "response size": stats === NO_STATS ? -1 : this.sentBytes,
      "request content": stats.content,
      "status code": code,
    });
  }
}
