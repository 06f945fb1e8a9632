import { etcdserverpb } from "@kvorum/api";
import type { Timer } from "@kvorum/base";
import { Fifo } from "@kvorum/base";
import { Status } from "@kvorum/grpc/wire";
import { type ClientError, closedError, leaseNotFound, statusError } from "../client-error.ts";
import { limits } from "../limits.ts";
import { type LeaseKeepAliveResponse, received } from "../responses.ts";
import { ReconnectingStream } from "../retry/reconnecting-stream.ts";
import { method, whyUnsendable } from "../transport/method.ts";
import type { Transport } from "../transport/transport.ts";

const { LeaseDefinition } = etcdserverpb;
const KEEP_ALIVE = method(LeaseDefinition, LeaseDefinition.methods.leaseKeepAlive);

/**
 * Errors that are final for other streams, but are retried for leases. An etcd leader whose disk
 * stalls reports "not a primary lessor" as UNKNOWN. clientv3 retries after every error.
 */
const TRANSIENT_CODES: ReadonlySet<ClientError["code"]> = new Set([
  "UNKNOWN",
  "CANCELLED",
  "RESOURCE_EXHAUSTED",
] as const);

const UNRENEWED_TEXT = "the lease counts as lost: no server has answered a renewal within its TTL";

export interface KeepListener {
  readonly onResponse: (response: LeaseKeepAliveResponse) => void;
  /** The lease is gone, or must count as gone, for this reason. */
  readonly onLost: (reason: ClientError) => void;
  /** Renewing can't continue. */
  readonly onFailed: (error: ClientError) => void;
}

/** A lease that is being kept alive. */
interface Kept {
  readonly id: bigint;
  /** Each listener, with the number of pending renewals that were sent before it joined. */
  readonly listeners: Map<KeepListener, number>;
  timer: Timer | undefined;
  /** When the lease is gone unless it is renewed, on the monotonic clock. */
  expiresMs: number;
  /** How long a renewal may wait for its response before another endpoint is asked. */
  patienceMs: number;
  hadResponse: boolean;
  /** When to stop trying, as long as the lease's remaining time is unknown. */
  dialDeadlineMs: number;
  /** How often that time may begin anew: once for each endpoint's old connection. */
  dropsLeft: number;
}

/**
 * Renews leases over one stream: each at once, then every third of its TTL. If the stream breaks or
 * is silent for another third, it reopens at the next endpoint, for as long as the leases may still
 * be alive.
 */
export class LeaseKeeper {
  readonly #transport: Transport;
  readonly #kept = new Map<bigint, Kept>();
  readonly #stream: ReconnectingStream<
    etcdserverpb.LeaseKeepAliveRequest,
    etcdserverpb.LeaseKeepAliveResponse
  >;
  /** The leases with a renewal in flight on this stream, in the order of the responses. */
  readonly #asked = new Fifo<bigint>();
  /** How often each lease occurs in `#asked`. */
  readonly #openCounts = new Map<bigint, number>();
  /**
   * The user lacks permission for one of these leases. They are renewed singly to find out which.
   */
  readonly #suspects = new Set<bigint>();
  /** When the last response came, or the stream was opened. */
  #lastHeardMs = 0;

  constructor(transport: Transport) {
    this.#transport = transport;
    this.#stream = new ReconnectingStream(transport, KEEP_ALIVE, {
      reopenWaitMsMax: limits.renewalReopenWaitMsMax,
      opened: () => this.#opened(),
      received: (message) => this.#receive(received(message)),
      broken: (error, isFinal) => this.#broken(error, isFinal),
    });
  }

  /**
   * Keeps `id` alive until its last listener calls `release`, or learns of a loss or a failure.
   * @param leftMs the lease's remaining time; if absent, the first response tells
   */
  keep(id: bigint, listener: KeepListener, leftMs = Number.POSITIVE_INFINITY): void {
    const fault = this.#transport.isClosed ? closedError() : whyUnsendable(KEEP_ALIVE, { ID: id });
    if (fault !== undefined) {
      listener.onFailed(fault);
      return;
    }
    const known = this.#kept.get(id);
    const earlier = this.#openCounts.get(id) ?? 0;
    if (known !== undefined) {
      known.listeners.set(listener, earlier);
      if (this.#stream.isOpen) this.#renew(known);
      return;
    }
    const nowMs = this.#transport.clock.nowMs();
    const kept: Kept = {
      id,
      listeners: new Map([[listener, earlier]]),
      timer: undefined,
      expiresMs: nowMs + leftMs,
      patienceMs: limits.firstRenewalMs,
      hadResponse: false,
      dialDeadlineMs: nowMs + this.#transport.dialTimeoutMs,
      dropsLeft: this.#transport.endpointCount,
    };
    this.#kept.set(id, kept);
    // Without a stream this only begins the wait for the response.
    if (this.#stream.isOpen || leftMs < Number.POSITIVE_INFINITY) this.#renew(kept);
    if (this.#kept.has(id)) void this.#stream.open();
  }

  release(id: bigint, listener: KeepListener): void {
    const kept = this.#kept.get(id);
    if (kept?.listeners.delete(listener) && kept.listeners.size === 0) this.#forget(kept);
  }

  close(): void {
    for (const kept of [...this.#kept.values()]) this.#end(kept, closedError());
  }

  #opened(): void {
    this.#asked.takeAll();
    this.#openCounts.clear();
    this.#lastHeardMs = this.#transport.clock.nowMs();
    if (this.#kept.size === 0) this.#stream.end();
    for (const kept of this.#kept.values()) {
      for (const listener of kept.listeners.keys()) kept.listeners.set(listener, 0);
      this.#renew(kept);
    }
  }

  #renew(kept: Kept): void {
    if (!this.#awaitResponse(kept) || !this.#stream.isOpen) return;
    if (this.#suspects.has(kept.id) && this.#asked.length > 0) return;
    this.#asked.push(kept.id);
    this.#openCounts.set(kept.id, (this.#openCounts.get(kept.id) ?? 0) + 1);
    this.#stream.write({ ID: kept.id });
  }

  /**
   * Starts the timer for a response. Without one in time the lease counts as lost, even if the
   * connection seems healthy.
   * @param sinceMs from when the stream's silence counts
   * @returns false if the lease has already expired
   */
  #awaitResponse(kept: Kept, sinceMs = this.#transport.clock.nowMs()): boolean {
    const { clock } = this.#transport;
    kept.timer?.clear();
    const leftMs = kept.expiresMs - clock.nowMs();
    if (leftMs <= 0) {
      this.#end(kept, undefined);
      return false;
    }
    const waitMs = Math.max(0, sinceMs + kept.patienceMs - clock.nowMs());
    kept.timer = clock.after(Math.min(leftMs, waitMs), () => {
      // Every endpoint may be slower than the first guess.
      if (!kept.hadResponse && this.#stream.isOpen) kept.patienceMs *= 2;
      // A stream that responds for other leases is only slow; a new one would have to resend them
      // all.
      if (this.#lastHeardMs > sinceMs) this.#awaitResponse(kept, this.#lastHeardMs);
      else if (this.#awaitResponse(kept)) this.#stream.leaveSilent();
    });
    return true;
  }

  #receive(response: LeaseKeepAliveResponse): void {
    this.#lastHeardMs = this.#transport.clock.nowMs();
    this.#asked.shift();
    const open = (this.#openCounts.get(response.ID) ?? 1) - 1;
    if (open > 0) this.#openCounts.set(response.ID, open);
    else this.#openCounts.delete(response.ID);
    this.#suspects.delete(response.ID);
    const [suspect] = this.#suspects;
    if (suspect !== undefined && this.#asked.length === 0) this.#renew(this.#kept.get(suspect)!);
    const kept = this.#kept.get(response.ID);
    if (kept === undefined) return;
    const concerned = countResponse(kept);
    if (response.TTL <= 0) {
      // Later listeners stay, since the id may have been granted again after this renewal.
      for (const listener of concerned) this.release(kept.id, listener);
      for (const listener of concerned) listener.onLost(leaseNotFound());
      return;
    }
    const ttlMs = response.TTL * 1_000;
    // Counted from the response, as in clientv3: etcd's grpc-proxy delays it until its next
    // renewal.
    kept.expiresMs = this.#transport.clock.nowMs() + ttlMs;
    kept.hadResponse = true;
    kept.timer?.clear();
    kept.patienceMs = ttlMs / limits.keepalivesPerTtl;
    kept.timer = this.#transport.clock.after(kept.patienceMs, () => this.#renew(kept));
    for (const listener of concerned) listener.onResponse(response);
  }

  /** Leases that may still live are kept on the next stream. */
  #broken(error: ClientError, isFinal: boolean): boolean {
    // One forbidden lease ends the whole stream, and the error doesn't say which one it is.
    const asked = new Set(this.#asked.takeAll());
    const isOfOne = error.code === "PERMISSION_DENIED" && asked.size > 0;
    const isRefused = isFinal && !TRANSIENT_CODES.has(error.code);
    for (const kept of [...this.#kept.values()]) {
      const now = this.#transport.clock.nowMs();
      if (error.isDropped && kept.dropsLeft-- > 0) {
        kept.dialDeadlineMs = now + this.#transport.dialTimeoutMs;
      }
      const isLate = kept.expiresMs === Number.POSITIVE_INFINITY && now >= kept.dialDeadlineMs;
      const isSuspect = isOfOne && asked.has(kept.id);
      if (isSuspect) this.#suspects.add(kept.id);
      const isHopeless = isOfOne ? isSuspect && asked.size === 1 : isRefused || isLate;
      if (isHopeless) this.#end(kept, error);
      else if (now >= kept.expiresMs) this.#end(kept, undefined);
    }
    return this.#kept.size > 0;
  }

  /** @param error undefined if the lease's time has run out without a response */
  #end(kept: Kept, error: ClientError | undefined): void {
    if (this.#kept.get(kept.id) !== kept) return;
    this.#forget(kept);
    for (const listener of kept.listeners.keys()) {
      if (error === undefined) listener.onLost(statusError(Status.UNAVAILABLE, UNRENEWED_TEXT));
      else listener.onFailed(error);
    }
  }

  #forget(kept: Kept): void {
    kept.timer?.clear();
    this.#kept.delete(kept.id);
    this.#suspects.delete(kept.id);
    if (this.#kept.size === 0) this.#stream.end();
  }
}

/** @returns the listeners that had joined before the request for this response was sent */
function countResponse({ listeners }: Kept): KeepListener[] {
  const concerned: KeepListener[] = [];
  for (const [listener, earlier] of listeners) {
    if (earlier === 0) concerned.push(listener);
    else listeners.set(listener, earlier - 1);
  }
  return concerned;
}
