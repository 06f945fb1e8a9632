import type { Clock } from "@kvorum/base";
import type { SeenHistory } from "@kvorum/base/keyspace";
import { signal } from "@preact/signals";
import type { SummaryResponse } from "../host-api.ts";
import { CallError, Code, callErrorOf } from "./call-error.ts";
import { readJsonLines } from "./json-lines.ts";
import type { RangeResponse, TxnResponse, WatchCreateRequest, WatchResponse } from "./messages.ts";
import { HISTORY_CHANGED, HISTORY_HEADER } from "./seen-history.ts";
import type { Session } from "./session.ts";
import type { UserActivity } from "./user-activity.ts";

export interface CallOptions {
  readonly signal?: AbortSignal;
  /** The id of the member to ask; by default, the member that the console is connected to. */
  readonly member?: string;
  /** The console makes this call by itself, so it must not keep an unattended tab signed in. */
  readonly isPolling?: boolean;
  /** Fail instead of asking for a sign-in, unless the host has refused the session's token. */
  readonly neverPrompts?: boolean;
  /** A member that is cut off from its leader refuses the call. */
  readonly needsLeader?: boolean;
  /** Is shared by the streams of a watch that resumes, which then fails in another history. */
  readonly history?: SeenHistory;
  /** How long the response, or the beginning of a stream, may take; by default `TIMEOUT_MS`. */
  readonly timeoutMs?: number;
}

/** The host may have to wait for three timeouts of 5 s at other members before it can respond. */
export const TIMEOUT_MS = 20_000;
/** For a call whose work grows with the size of the store. */
export const LONG_TIMEOUT_MS = 3_600_000;
/** Changes gather for this long, so that one check of a watch's permission covers many. */
const PERMISSION_CHECK_DELAY_MS = 100;

/**
 * Calls etcd's JSON API and the host's own endpoints, at the web console's origin. A call that
 * needs a new token waits for a sign-in and is then retried transparently. All calls and streams
 * end with the session. Every failure is a `CallError`.
 */
export class Gateway {
  readonly #session: Session;
  readonly #activity: UserActivity;
  readonly #clock: Clock;
  /** When the newest summary was asked for, if it had no alarm. */
  readonly #alarmFreeAtMs = signal(-Infinity);

  constructor(session: Session, activity: UserActivity, clock: Clock) {
    this.#session = session;
    this.#activity = activity;
    this.#clock = clock;
  }

  /** A method of etcd's API: `kv/range`. */
  call<T>(path: string, request: object, options: CallOptions = {}): Promise<T> {
    return this.#fetch(addressOf(path, options), { ...options, request }, readResponse<T>);
  }

  /** @returns a token for this user. An old one is not sent along: etcd 3.4 would refuse it. */
  async authenticate(name: string, password: string): Promise<string> {
    const options = { request: { name, password } };
    const read = readResponse<{ token: string }>;
    const outcome = await this.#attempt("../v3/auth/authenticate", options, read);
    if (outcome instanceof CallError) throw outcome;
    return outcome.token;
  }

  /** A method that responds with a stream of messages. It ends with the signal without an error. */
  async *stream<T>(
    path: string,
    request: object,
    options: CallOptions = {},
  ): AsyncGenerator<T, void, undefined> {
    const address = addressOf(path, options);
    const response = await this.#fetch(address, { ...options, request }, async (begun) => begun);
    options.history?.noteStream(response.headers.get(HISTORY_HEADER) ?? "");
    for await (const line of linesOf(response, options.signal)) {
      const { result, error } = line as { result?: T; error?: Refusal };
      if (error !== undefined) throw errorOf(error);
      if (result !== undefined) yield result;
    }
  }

  /**
   * Watches a range. The cluster checks the token only once, after the response has begun. So the
   * watch is ended here when the session is locked. etcd also checks the permission only once, so
   * its changes are passed on only after a read has shown that the user still has it.
   */
  async *watch(
    request: WatchCreateRequest,
    options: CallOptions = {},
  ): AsyncGenerator<WatchResponse, void, undefined> {
    for (;;) {
      const token = await this.#token(options);
      const signal = anyOf(this.#session.locked, options.signal);
      let refusal: CallError | undefined;
      let readableRevision = 0;
      const body = { create_request: request };
      for await (const response of this.stream<WatchResponse>("watch", body, {
        ...options,
        signal,
      })) {
        refusal = refusalOfWatch(response);
        if (refusal !== undefined) break;
        await this.#noteHistory(request, response, options);
        const revision = Number(response.events?.at(-1)?.kv?.mod_revision ?? 0);
        if (revision > readableRevision && options.history?.isFromKvorum !== true) {
          readableRevision = await this.#checkPermission(request, options);
        }
        yield response;
      }
      if (refusal === undefined) return;
      if (!needsUser(refusal)) throw refusal;
      await this.#session.renew(token);
    }
  }

  /** What the host says by itself: `members`. */
  host<T>(path: string, options: CallOptions = {}): Promise<T> {
    return this.#fetch(`api/${path}`, options, readResponse<T>);
  }

  /** Reads the summary, which also tells earlier errors that their alarm has ended. */
  async summary(options: CallOptions): Promise<SummaryResponse> {
    const askedAtMs = this.#clock.nowMs();
    const summary = await this.host<SummaryResponse>("summary", options);
    this.#alarmFreeAtMs.value = summary.alarms.length === 0 ? askedAtMs : -Infinity;
    return summary;
  }

  /**
   * etcd checks no history, but its revision may be below one that was seen. A linearizable read
   * then tells a member that lags from a cluster that went back.
   */
  async #noteHistory(
    { key }: WatchCreateRequest,
    { created, header }: WatchResponse,
    { history, ...options }: CallOptions,
  ): Promise<void> {
    if (history === undefined) return;
    if (created === true && Number(header?.revision) < history.revision) {
      const read = await this.call<RangeResponse>("kv/range", { key, count_only: true }, options);
      const revision = Number(read.header?.revision);
      if (revision < history.revision) {
        const text = `its revision is ${revision}, but the watch has seen ${history.revision}`;
        throw new CallError(Code.failedPrecondition, `${HISTORY_CHANGED}: ${text}`);
      }
    }
    history.noteHeader({
      raftTerm: Number(header?.raft_term ?? 0),
      revision: Number(header?.revision ?? 0),
    });
  }

  /** @returns a revision at which the user could read the range. @throws CallError otherwise */
  async #checkPermission(
    { key, range_end }: WatchCreateRequest,
    { history: _, ...options }: CallOptions,
  ): Promise<number> {
    await new Promise<void>((resolve) => this.#clock.after(PERMISSION_CHECK_DELAY_MS, resolve));
    // The cluster checks both branches of a transaction, and reads no keys for the one not taken.
    const request = { failure: [{ request_range: { key, range_end } }] };
    try {
      return Number((await this.call<TxnResponse>("kv/txn", request, options)).header?.revision);
    } catch (cause) {
      const { code, message } = callErrorOf(cause);
      if (code !== Code.permissionDenied) throw cause;
      throw new CallError(code, `watch canceled: ${message}`, { cause });
    }
  }

  async #fetch<T>(path: string, options: FetchOptions, read: Reader<T>): Promise<T> {
    for (;;) {
      const token = await this.#token(options);
      const isIdle = options.isPolling === true && this.#activity.isIdle;
      const outcome = await this.#attempt(path, { ...options, token, isIdle }, read);
      if (!(outcome instanceof CallError)) return outcome;
      if (/database space exceeded|corrupt cluster/.test(outcome.message)) {
        const refusedAtMs = this.#clock.nowMs();
        outcome.hasAlarmEnded = () => this.#alarmFreeAtMs.value > refusedAtMs;
      }
      // Each member expires a simple token by itself, so only the host's refusal ends a session.
      const isExpired = token !== undefined && options.member === undefined;
      if (!needsUser(outcome) || (options.neverPrompts === true && !isExpired)) throw outcome;
      await this.#session.renew(token);
    }
  }

  /**
   * Sends one request, so the timeout includes no wait for a sign-in.
   * @returns the response, or the host's refusal
   */
  async #attempt<T>(path: string, options: FetchOptions, read: Reader<T>): Promise<T | CallError> {
    const { timeoutMs = TIMEOUT_MS } = options;
    const timeout = new AbortController();
    const timer = this.#clock.after(timeoutMs, () => timeout.abort());
    try {
      const response = await fetchOnce(path, options, anyOf(this.#session.ended, timeout.signal));
      return response.ok ? await read(response) : errorOf(await refusalOf(response));
    } catch (cause) {
      if (!timeout.signal.aborted) throw cause;
      const text = `no answer within ${timeoutMs / 1_000} s`;
      throw new CallError(Code.deadlineExceeded, text, { cause });
    } finally {
      timer.clear();
    }
  }

  /** Waits until the call may be sent. */
  async #token({ isPolling }: CallOptions): Promise<string | undefined> {
    const session = this.#session;
    if (isPolling === true && isSimpleToken(session.token.peek())) {
      await this.#activity.pauseIfAway();
    }
    // Without a token, `kvorumctl ui` would make the call in the name of its own user.
    while (session.isLocked) await session.renew(undefined);
    return session.token.peek();
  }
}

/** A simple token is extended by each use. A JWT, which has three parts, is not. */
function isSimpleToken(token: string | undefined): boolean {
  return token?.split(".").length === 2;
}

function anyOf(always: AbortSignal, optional: AbortSignal | undefined): AbortSignal {
  return optional === undefined ? always : AbortSignal.any([always, optional]);
}

function addressOf(path: string, { member }: CallOptions): string {
  return member === undefined ? `../v3/${path}` : `api/members/${member}/v3/${path}`;
}

interface Refusal {
  readonly code?: number;
  readonly message?: string;
}

interface FetchOptions extends CallOptions {
  readonly request?: object;
  readonly token?: string | undefined;
  readonly isIdle?: boolean;
}

type Reader<T> = (response: Response) => Promise<T>;

async function fetchOnce(
  path: string,
  options: FetchOptions,
  ended: AbortSignal,
): Promise<Response> {
  const { signal, request, token, isIdle, history } = options;
  // Members keep reads with this mark out of the traffic's totals. They count writes all the same.
  const headers: Record<string, string> = { "Grpc-Metadata-Kvorum-Console": "1" };
  if (token !== undefined) headers.Authorization = token;
  if (isIdle === true) headers["Grpc-Metadata-Kvorum-Idle"] = "1";
  if (options.needsLeader === true) headers["Grpc-Metadata-Hasleader"] = "true";
  if (history !== undefined) headers[HISTORY_HEADER] = history.text;
  if (request !== undefined) headers["Content-Type"] = "application/json";
  try {
    return await fetch(path, {
      method: request === undefined ? "GET" : "POST",
      headers,
      ...(request === undefined ? {} : { body: JSON.stringify(request) }),
      signal: anyOf(ended, signal),
      cache: "no-store",
    });
  } catch (cause) {
    throw lost(cause, signal);
  }
}

async function* linesOf(response: Response, signal: AbortSignal | undefined) {
  try {
    if (response.body !== null) yield* readJsonLines(response.body);
  } catch (cause) {
    if (signal?.aborted !== true) throw lost(cause, signal);
  }
}

function lost(cause: unknown, signal: AbortSignal | undefined): CallError {
  if (cause instanceof CallError) return cause;
  if (signal?.aborted === true) return new CallError(Code.cancelled, "given up", { cause });
  const why = cause instanceof Error ? cause.message : String(cause);
  return new CallError(Code.unreachable, `the connection failed: ${why}`, { cause });
}

async function readResponse<T>(response: Response): Promise<T> {
  try {
    return (await response.json()) as T;
  } catch (cause) {
    throw new CallError(Code.unreachable, "the response is truncated or is not JSON", { cause });
  }
}

async function refusalOf(response: Response): Promise<Refusal> {
  const text = await response.text().catch(() => "");
  try {
    const refusal = JSON.parse(text) as Refusal & { readonly error?: Refusal | string };
    // A stream wraps its error in `error`. In etcd 3.4 that field is a string, next to the code.
    return typeof refusal.error === "object" ? refusal.error : refusal;
  } catch {
    return { code: Code.unreachable, message: `${response.status} ${text.slice(0, 200)}`.trim() };
  }
}

function errorOf({ code = 2, message = "no reason was given" }: Refusal): CallError {
  return new CallError(code, message);
}

/** A watch that ends because of a compaction has no reason beside its revision. */
function refusalOfWatch({ canceled, cancel_reason = "" }: WatchResponse): CallError | undefined {
  if (canceled !== true || cancel_reason === "" || /compacted/.test(cancel_reason))
    return undefined;
  if (!/permission denied/.test(cancel_reason)) return new CallError(Code.cancelled, cancel_reason);
  return new CallError(Code.permissionDenied, `watch canceled: ${cancel_reason}`);
}

/**
 * Whether the token is missing, has expired, or predates a change to the users. Signing in does not
 * help if the cookie of `kvorumctl ui` is missing.
 */
function needsUser({ code, message }: CallError): boolean {
  if (/cookie/.test(message)) return false;
  return (
    code === Code.unauthenticated ||
    /user name is empty|invalid auth token|revision of auth store is old/.test(message)
  );
}
