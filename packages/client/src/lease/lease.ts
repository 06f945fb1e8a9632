import { etcdserverpb } from "@kvorum/api";
import { warnOfMisuse } from "@kvorum/base/node";
import { canceledError } from "../client-error.ts";
import type { CallOptions } from "../client-options.ts";
import { refuseFence } from "../fence.ts";
import type { KeyPrefix } from "../kv/key-prefix.ts";
import { millisecondsOrNone } from "../milliseconds.ts";
import {
  type LeaseGrantResponse,
  type LeaseKeepAliveResponse,
  type LeaseLeasesResponse,
  type LeaseRevokeResponse,
  type LeaseTimeToLiveResponse,
  received,
} from "../responses.ts";
import { method } from "../transport/method.ts";
import type { Transport } from "../transport/transport.ts";
import { unlessAborted } from "../transport/unless-aborted.ts";
import { LeaseKeepAlive } from "./lease-keep-alive.ts";
import type { KeepListener, LeaseKeeper } from "./lease-keeper.ts";

const { LeaseDefinition } = etcdserverpb;
const { methods } = LeaseDefinition;
const GRANT = method(LeaseDefinition, methods.leaseGrant);
const REVOKE = method(LeaseDefinition, methods.leaseRevoke);
const TIME_TO_LIVE = method(LeaseDefinition, methods.leaseTimeToLive);
const LEASES = method(LeaseDefinition, methods.leaseLeases);

/** Leases. Calls fail with ClientError. The counterpart of clientv3's Lease. */
export class Lease {
  readonly #transport: Transport;
  readonly #keeper: LeaseKeeper;
  readonly #keys: KeyPrefix;

  /** @internal */
  constructor(transport: Transport, keeper: LeaseKeeper, keys: KeyPrefix) {
    this.#transport = transport;
    this.#keeper = keeper;
    this.#keys = keys;
  }

  /** Makes a lease that lives `ttlSeconds` unless renewed. @param options id: 0n lets the server choose */
  async grant(
    ttlSeconds: number,
    options: { readonly id?: bigint } & CallOptions = {},
  ): Promise<LeaseGrantResponse> {
    refuseFence(options);
    const request = { TTL: ttlSeconds, ID: options.id ?? 0n };
    // Safe to retry without an id: a duplicate lease has no keys and just expires.
    const safety = request.ID === 0n ? "read" : "write";
    return received(await this.#transport.unary(GRANT, request, safety, options));
  }

  /** Ends a lease and deletes the keys attached to it. */
  async revoke(id: bigint, options: CallOptions = {}): Promise<LeaseRevokeResponse> {
    return received(await this.#transport.unary(REVOKE, { ID: id }, "write", options));
  }

  /** The TTL is -1 when the lease is gone. @param options keys: list the attached keys of this namespace */
  async timeToLive(
    id: bigint,
    options: { readonly keys?: boolean } & CallOptions = {},
  ): Promise<LeaseTimeToLiveResponse> {
    const request = { ID: id, keys: options.keys ?? false };
    const response = received(await this.#transport.unary(TIME_TO_LIVE, request, "read", options));
    const own = response.keys.filter((key) => this.#keys.has(key));
    return { ...response, keys: own.map((key) => this.#keys.stripped(key)) };
  }

  async leases(options: CallOptions = {}): Promise<LeaseLeasesResponse> {
    return received(await this.#transport.unary(LEASES, {}, "read", options));
  }

  /**
   * Renews the lease now, and then every third of its TTL for as long as possible.
   * @param options ttlSeconds: the lease's remaining time; if no renewal gets a response within it,
   *   the lease counts as lost
   */
  keepAlive(id: bigint, options: { readonly ttlSeconds?: number } = {}): LeaseKeepAlive {
    refuseFence(options);
    const leftMs = (options.ttlSeconds ?? Number.POSITIVE_INFINITY) * 1_000;
    return new LeaseKeepAlive(this.#keeper, renewedId(id), leftMs);
  }

  /**
   * Renews the lease once, over the stream that all renewals share. The client's `requestTimeoutMs`
   * does not apply.
   * @throws ClientError "NOT_FOUND" if the lease is gone; "DEADLINE_EXCEEDED" or "CANCELLED" from
   *   `options`
   */
  async keepAliveOnce(id: bigint, options: CallOptions = {}): Promise<LeaseKeepAliveResponse> {
    refuseFence(options);
    const { clock } = this.#transport;
    const { signal } = options;
    const timeoutMs = millisecondsOrNone("timeoutMs", options.timeoutMs);
    if (signal?.aborted) throw canceledError(signal.reason);
    const deadlineMs = timeoutMs === undefined ? undefined : clock.nowMs() + timeoutMs;
    const { promise: renewed, resolve, reject } = Promise.withResolvers<LeaseKeepAliveResponse>();
    const listener: KeepListener = { onResponse: resolve, onLost: reject, onFailed: reject };
    const lease = renewedId(id);
    this.#keeper.keep(lease, listener);
    try {
      return await unlessAborted(renewed, { signal, deadlineMs }, clock);
    } finally {
      this.#keeper.release(lease, listener);
    }
  }

  /** Ends all keep-alives of the client, in whichever namespace. */
  close(): void {
    this.#keeper.close();
  }
}

/** Responses are matched by bigint, so an id of another type would never get one. */
function renewedId(id: bigint): bigint {
  if (typeof id === "bigint") return id;
  if (/^-?\d+$/.test(String(id))) return BigInt(String(id));
  warnOfMisuse(`a lease id of the type ${typeof id} is not renewed: give the ID of its grant`);
  return id;
}
