import { warnOfMisuse } from "@kvorum/base/node";
import { Election } from "../concurrency/election.ts";
import { type Lock, lock, tryLock } from "../concurrency/lock.ts";
import type { SessionOptions } from "../concurrency/session.ts";
import { Lease } from "../lease/lease.ts";
import type { LeaseKeeper } from "../lease/lease-keeper.ts";
import type { Transport } from "../transport/transport.ts";
import type { Change } from "../watch/change.ts";
import { Watch, type WatchOptions } from "../watch/watch.ts";
import type { WatchHubs } from "../watch/watch-hubs.ts";
import type { Watcher } from "../watch/watcher.ts";
import { type FollowOptions, follow, type Listing, type Revision } from "./follow.ts";
import type { KeyPrefix } from "./key-prefix.ts";
import { Kv } from "./kv.ts";
import type { Bytes } from "./ops.ts";

/** @internal What all key spaces of a client share. */
export interface KeyspaceParts {
  readonly transport: Transport;
  readonly keeper: LeaseKeeper;
  readonly hub: WatchHubs;
}

/**
 * A client that sees only the keys under a prefix, with the prefix removed. It works through its
 * parent client and is closed with it. `etcdctl` finds its keys under the prefix.
 */
export class Keyspace {
  readonly kv: Kv;
  readonly lease: Lease;
  readonly #parts: KeyspaceParts;
  readonly #prefix: KeyPrefix;
  readonly #watch: Watch;

  /** @internal */
  constructor(parts: KeyspaceParts, prefix: KeyPrefix) {
    this.#parts = parts;
    this.#prefix = prefix;
    this.kv = new Kv(parts.transport, prefix);
    this.lease = new Lease(parts.transport, parts.keeper, prefix);
    this.#watch = new Watch(parts.hub, prefix);
  }

  /** Watches a key or a range; see Watcher. */
  watch(key: Bytes, options: WatchOptions = {}): Watcher {
    return this.#watch.watch(key, options);
  }

  /** See Client.follow. */
  follow(
    prefix: Bytes,
    options: FollowOptions & { readonly wholeRevisions: true },
  ): AsyncGenerator<Listing | Revision, void, undefined>;
  follow(
    prefix: Bytes,
    options?: FollowOptions & { readonly wholeRevisions?: undefined },
  ): AsyncGenerator<Listing | Change, void, undefined>;
  follow(prefix: Bytes, options: FollowOptions = {}) {
    return follow(this, prefix, options);
  }

  /** See Client.lock; the lock's name is relative to the prefix. */
  lock(name: Bytes, options: SessionOptions = {}): Promise<Lock> {
    return lock(this, name, options);
  }

  /** See Client.tryLock. */
  tryLock(name: Bytes, options: SessionOptions = {}): Promise<Lock | undefined> {
    return tryLock(this, name, options);
  }

  /** See Client.election. */
  election(name: Bytes): Election {
    return new Election(this, name);
  }

  /** @internal */
  warn(text: string): void {
    (this.#parts.transport.onWarning ?? warnOfMisuse)(text);
  }

  /** The keys below a further prefix. */
  namespace(prefix: Bytes): Keyspace {
    return new Keyspace(this.#parts, this.#prefix.below(prefix));
  }
}
