import { Auth } from "./auth.ts";
import { ClientError } from "./client-error.ts";
import type { CallOptions, ClientOptions } from "./client-options.ts";
import { Cluster } from "./cluster.ts";
import type { Election } from "./concurrency/election.ts";
import type { Lock } from "./concurrency/lock.ts";
import type { SessionOptions } from "./concurrency/session.ts";
import { Diagnostics } from "./diagnostics.ts";
import { type FollowOptions, follow, type Listing, type Revision } from "./kv/follow.ts";
import { ALL_KEYS } from "./kv/key-prefix.ts";
import { Keyspace } from "./kv/keyspace.ts";
import type { Kv } from "./kv/kv.ts";
import type { Bytes } from "./kv/ops.ts";
import type { Lease } from "./lease/lease.ts";
import { LeaseKeeper } from "./lease/lease-keeper.ts";
import { Maintenance } from "./maintenance.ts";
import { refuseIdleSecurity } from "./transport/idle-security.ts";
import { Transport } from "./transport/transport.ts";
import type { Change } from "./watch/change.ts";
import type { WatchOptions } from "./watch/watch.ts";
import { WatchHubs } from "./watch/watch-hubs.ts";
import type { Watcher } from "./watch/watcher.ts";

/**
 * A client of a Kvorum or etcd cluster, over the v3 API. Requests go to the endpoints round-robin.
 * A request whose endpoint is unavailable is retried at the next one if it is a read, or if it
 * certainly had no effect.
 *
 * Values are Buffers, ids bigints and revisions numbers. The client connects on the first request;
 * `close` ends every stream and connection. The counterpart of clientv3's Client.
 */
export class Client {
  readonly endpoints: readonly string[];
  readonly kv: Kv;
  readonly lease: Lease;
  readonly cluster: Cluster;
  readonly maintenance: Maintenance;
  readonly auth: Auth;
  readonly diagnostics: Diagnostics;
  readonly #keys: Keyspace;
  readonly #hub: WatchHubs;
  readonly #transport: Transport;

  /**
   * @param given its `endpoints` may also be one text, with commas between the endpoints
   * @throws ClientError "OPTIONS"
   */
  constructor(given: ClientOptions | (Omit<ClientOptions, "endpoints"> & { endpoints: string })) {
    const options = { ...given, endpoints: endpointsOf(given?.endpoints) };
    refuseIdleSecurity(options);
    this.endpoints = options.endpoints;
    this.#transport = new Transport(options);
    this.#hub = new WatchHubs(this.#transport);
    const parts = { transport: this.#transport, hub: this.#hub };
    const keeper = new LeaseKeeper(this.#transport);
    this.#keys = new Keyspace({ ...parts, keeper }, ALL_KEYS);
    this.kv = this.#keys.kv;
    this.lease = this.#keys.lease;
    this.cluster = new Cluster(this.#transport);
    this.maintenance = new Maintenance(this.#transport);
    this.auth = new Auth(this.#transport);
    this.diagnostics = new Diagnostics(this.#transport);
  }

  /** Watches a key or a range; see Watcher. */
  watch(key: Bytes, options: WatchOptions = {}): Watcher {
    return this.#keys.watch(key, options);
  }

  /**
   * Yields a listing of all keys with a prefix, and then each change. Where a watch would fail
   * because its revision is compacted or the history has changed, a new listing follows. With
   * `wholeRevisions`, the changes of each revision come together, so that a copy never shows half a
   * transaction.
   */
  follow(
    prefix: Bytes,
    options: FollowOptions & { readonly wholeRevisions: true },
  ): AsyncGenerator<Listing | Revision, void, undefined>;
  follow(
    prefix: Bytes,
    options?: FollowOptions & { readonly wholeRevisions?: undefined },
  ): AsyncGenerator<Listing | Change, void, undefined>;
  follow(prefix: Bytes, options: FollowOptions = {}) {
    return follow(this.#keys, prefix, options);
  }

  /**
   * Waits for a lock and acquires it. Waiters are served in order of arrival, including
   * `etcdctl lock` and callers of the v3lockpb.Lock service. The lock is released by `unlock`, or
   * when its lease is lost.
   * @throws ClientError "CANCELLED" when the signal aborts the wait. Its key is removed, unless
   *   the cluster does not respond for a whole TTL; it then expires.
   */
  lock(name: Bytes, options: SessionOptions = {}): Promise<Lock> {
    return this.#keys.lock(name, options);
  }

  /** Acquires a lock without waiting; undefined if somebody holds it or is waiting for it. */
  tryLock(name: Bytes, options: SessionOptions = {}): Promise<Lock | undefined> {
    return this.#keys.tryLock(name, options);
  }

  /** The election with this name. No request is sent until one of its methods is called. */
  election(name: Bytes): Election {
    return this.#keys.election(name);
  }

  /** A view of the keys under `prefix`, in which keys are named without the prefix. */
  namespace(prefix: Bytes): Keyspace {
    return this.#keys.namespace(prefix);
  }

  /**
   * Signs the user in now; otherwise the first request does. Without `auth` nothing is sent.
   * @throws ClientError "INVALID_ARGUMENT" for a wrong name or password
   */
  authenticate(options: CallOptions = {}): Promise<void> {
    return this.#transport.authenticate(options);
  }

  /** Ends watches, keepalives and connections; requests in flight fail. */
  close(): void {
    this.#hub.close();
    this.lease.close();
    this.#transport.close();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.close();
  }
}

function endpointsOf(given: unknown): readonly string[] {
  if (typeof given === "string") return given.split(/\s*,\s*/).filter((text) => text !== "");
  if (Array.isArray(given) && given.every((text) => typeof text === "string")) return [...given];
  throw new ClientError("OPTIONS", 'endpoints must be texts, such as ["127.0.0.1:2379"]');
}
