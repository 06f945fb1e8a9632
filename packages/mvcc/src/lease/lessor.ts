import { apiError, leasepb, limits } from "@kvorum/api";
import { bigintToBytes, type Clock, type LeaseId } from "@kvorum/base";
import type { BufferedStore } from "../buffer/buffered-store.ts";
import { SteppedSort } from "../read/stepped-sort.ts";
import { decodeStored } from "../record/stored-value.ts";
import { CheckpointSchedule, type DueCheckpoint } from "./checkpoint-schedule.ts";
import { ExpiryQueue } from "./expiry-queue.ts";
import type { KeysByLease } from "./keys-by-lease.ts";
import { type Lease, secondsLeft } from "./lease.ts";
import type { LeaseAttachments } from "./lease-attachments.ts";
import { type KeySpan, LeasedKeys } from "./leased-keys.ts";
import { leaseLimits } from "./limits.ts";
import { orderByExpiry } from "./order-by-expiry.ts";

export interface LessorOptions {
  /** Keeps a `leasepb.Lease` for each lease in bucket "lease", under its id in 8 bytes. */
  readonly store: BufferedStore;
  /** A `LeaseTime` where the process may be paused. */
  readonly clock: Pick<Clock, "nowMs">;
  /** Shorter TTLs are raised to this. */
  readonly minTtlSeconds: number;
  /** How often the primary notes what remains of long leases; undefined: never. */
  readonly checkpointIntervalMs?: number | undefined;
  /** Whether checkpoints are written to the store: from cluster version 3.6 on. */
  readonly persistsCheckpoints?: () => boolean;
  /** Is told of each lease that is granted, and of each that is revoked, also after its expiry. */
  readonly observer?: { granted(id: LeaseId): void; ended(id: LeaseId): void };
  /** The counters of the lessor that this one replaces, so that counting continues. */
  readonly counters?: Omit<LessorCounters, "leases"> | undefined;
}

/** Why a lease wasn't renewed: names of the API's errors. */
export type RenewRefusal = "leaseNotFound" | "notPrimaryLessor";
/** @param outcome the granted TTL in seconds, or a refusal */
export type RenewCallback = (outcome: number | RenewRefusal) => void;

export interface LeaseStatus {
  readonly ttlSeconds: number;
  readonly grantedTtlSeconds: number;
}

/** Lease metrics. The last three are counters since the member started. */
export interface LessorCounters {
  readonly leases: number;
  readonly granted: number;
  readonly revoked: number;
  readonly renewed: number;
}

/**
 * What Go's `time.Duration` calls forever, in seconds: the TTL of a lease that isn't counted here.
 */
const FOREVER_SECONDS = 9_223_372_036;
const MS_PER_SECOND = 1_000;

/**
 * Leases: their records, the keys attached to them, and, on the primary (the Raft leader), the time
 * they have left. The counterpart of etcd's lessor.
 *
 * `grant`, `revoke`, `checkpoint`, `attach` and `detach` apply committed entries and depend only on
 * the entry and the state. Time is local to the primary: nothing stored depends on it, and a lease
 * ends only through a revoke that goes through the log.
 */
export class Lessor implements LeaseAttachments {
  readonly #store: BufferedStore;
  readonly #clock: Pick<Clock, "nowMs">;
  readonly #minTtlSeconds: number;
  readonly #persistsCheckpoints: () => boolean;
  readonly #observer: LessorOptions["observer"];
  readonly #leases = new Map<LeaseId, Lease>();
  #keys = new LeasedKeys();
  readonly #expiry = new ExpiryQueue();
  readonly #checkpoints: CheckpointSchedule;
  /** Renewals of expired leases, waiting for the revoke or for a demotion. */
  readonly #waiting = new Map<Lease, RenewCallback[]>();
  readonly #counters: { granted: number; revoked: number; renewed: number };
  #isPrimary = false;

  constructor(options: LessorOptions) {
    this.#store = options.store;
    this.#clock = options.clock;
    this.#minTtlSeconds = options.minTtlSeconds;
    this.#persistsCheckpoints = options.persistsCheckpoints ?? (() => true);
    this.#observer = options.observer;
    const { granted = 0, revoked = 0, renewed = 0 } = options.counters ?? {};
    this.#counters = { granted, revoked, renewed };
    this.#checkpoints = new CheckpointSchedule(options.checkpointIntervalMs);
  }

  /**
   * Replaces everything by the store's records, without attachments: the mvcc store attaches every
   * key afterwards. The lessor is not the primary then.
   * @param pause lets other work in between; nobody may use the lessor meanwhile
   */
  async load(pause?: () => Promise<void>): Promise<void> {
    const records = await this.#store.entries("lease");
    this.demote();
    this.#leases.clear();
    this.#keys = new LeasedKeys();
    for (let i = 0; i < records.length; i++) {
      if (i > 0 && i % leaseLimits.loadedPerTurnMax === 0) await pause?.();
      const decode = () => leasepb.Lease.decode(records[i]![1]);
      const { ID, TTL, RemainingTTL } = decodeStored("lease", decode);
      const lease = newLease(ID, Math.max(TTL, this.#minTtlSeconds));
      lease.remainingSeconds = RemainingTTL;
      this.#leases.set(ID, lease);
    }
  }

  get isPrimary(): boolean {
    return this.#isPrimary;
  }

  get counters(): LessorCounters {
    return { leases: this.#leases.size, ...this.#counters };
  }

  /**
   * @param ttlSeconds raised to the least TTL
   * @returns the granted TTL in seconds
   * @throws ApiError leaseNotFound for id 0, leaseTtlTooLarge, leaseExists; in this order
   */
  grant(id: LeaseId, ttlSeconds: number): number {
    if (id === 0n) throw apiError("leaseNotFound");
    if (ttlSeconds > limits.leaseTtlSecondsMax) throw apiError("leaseTtlTooLarge");
    if (this.#leases.has(id)) throw apiError("leaseExists");
    const lease = newLease(id, Math.max(ttlSeconds, this.#minTtlSeconds));
    this.#leases.set(id, lease);
    this.#persist(lease);
    this.#counters.granted++;
    this.#observer?.granted(id);
    if (this.#isPrimary) {
      const nowMs = this.#clock.nowMs();
      lease.expiryMs = nowMs + lease.ttlSeconds * MS_PER_SECOND;
      this.#expiry.add(lease);
      this.#checkpoints.add(lease, nowMs);
    }
    return lease.ttlSeconds;
  }

  /**
   * Ends a lease. `deleteKeys` is called with its keys in byte order, to delete them in one
   * transaction of the store (which detaches them); then the record is deleted, in the same batch.
   * @throws ApiError leaseNotFound
   */
  revoke(id: LeaseId, deleteKeys: (keys: Iterable<string>) => void): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) throw apiError("leaseNotFound");
    deleteKeys(this.#keys.of(id));
    for (const key of this.#keys.of(id)) this.#keys.delete(id, key);
    lease.isRevoked = true;
    this.#leases.delete(id);
    this.#expiry.remove(lease);
    this.#checkpoints.remove(lease);
    this.#store.delete("lease", bigintToBytes(id));
    this.#counters.revoked++;
    this.#observer?.ended(id);
    this.#settle(lease, "leaseNotFound");
  }

  /**
   * Renews a lease; only the primary can. `done` is normally called before this returns. For an
   * expired lease it is called once the lease is revoked, or this member is demoted.
   * If the lease has a checkpoint (`hasCheckpoint`), checkpoint 0 must go through the Raft log
   * first. Otherwise the lease gets only its checkpointed time.
   */
  renew(id: LeaseId, done: RenewCallback): void {
    if (!this.#isPrimary) {
      done("notPrimaryLessor");
      return;
    }
    const lease = this.#leases.get(id);
    if (lease === undefined) {
      done("leaseNotFound");
      return;
    }
    if (lease.expiryMs <= this.#clock.nowMs()) {
      this.#waiting.getOrInsert(lease, []).push(done);
      return;
    }
    lease.expiryMs = this.#clock.nowMs() + secondsLeft(lease) * MS_PER_SECOND;
    this.#expiry.add(lease);
    this.#counters.renewed++;
    done(lease.ttlSeconds);
  }

  /** A renewal has to be preceded by checkpoint 0. */
  hasCheckpoint(id: LeaseId): boolean {
    return (this.#leases.get(id)?.remainingSeconds ?? 0) > 0;
  }

  /** Whole seconds left, truncated. Undefined for an unknown lease; meaningful on the primary. */
  timeToLive(id: LeaseId): LeaseStatus | undefined {
    const lease = this.#leases.get(id);
    if (lease === undefined) return undefined;
    const leftMs = lease.expiryMs - this.#clock.nowMs();
    const seconds = Math.trunc(leftMs / MS_PER_SECOND) || 0;
    return {
      ttlSeconds: Math.min(seconds, FOREVER_SECONDS),
      grantedTtlSeconds: lease.ttlSeconds,
    };
  }

  /**
   * The attached keys in byte order, one character a byte; none of an unknown lease. They are read
   * in chunks while they are iterated, and each may be detached once yielded.
   */
  iterateKeys(id: LeaseId): Iterable<string> {
    return this.#keys.of(id);
  }

  /** The keys that are attached now; see `LeasedKeys.chunksOf`. */
  keyChunksOf(id: LeaseId): Iterable<Uint8Array> {
    return this.#keys.chunksOf(id);
  }

  /** How many keys are attached, without reading them; 0 for an unknown lease. */
  keyCountOf(id: LeaseId): number {
    return this.#keys.countOf(id);
  }

  /** The lease's first key from `from` on, and its last; undefined if there is no such key. */
  spanOf(id: LeaseId, from?: string): KeySpan | undefined {
    return this.#keys.spanOf(id, from);
  }

  /** The leases that exist now; see `listByExpiry`. */
  leases(): Iterable<LeaseId[]> {
    return listByExpiry([...this.#leases.values()]);
  }

  has(id: LeaseId): boolean {
    return this.#leases.has(id);
  }

  /** A key that names a lease which doesn't exist is attached to none. */
  attach(options: {
    readonly key: string;
    readonly lease: LeaseId;
    readonly previous: LeaseId;
  }): void {
    const { key, lease, previous } = options;
    if (previous === lease) return;
    if (previous !== 0n) this.#keys.delete(previous, key);
    if (this.#leases.has(lease)) this.#keys.add(lease, key);
  }

  attachAll(keys: KeysByLease): void {
    this.#keys = new LeasedKeys(keys);
  }

  /** A no-op when `key` is attached to another lease or to none. */
  detach(options: { readonly key: string; readonly lease: LeaseId }): void {
    this.#keys.delete(options.lease, options.key);
  }

  /**
   * Call it when this member becomes the leader. Every lease gets its checkpointed or full TTL
   * again, plus `extendMs`. Many leases are spread out, so that they don't all expire at once.
   */
  promote(extendMs: number): void {
    this.#isPrimary = true;
    this.#checkpoints.clear();
    const nowMs = this.#clock.nowMs();
    const { sorted, timesMs } = orderByExpiry([...this.#leases.values()], nowMs + extendMs);
    for (let i = 0; i < sorted.length; i++) this.#checkpoints.add(sorted[i]!, nowMs);
    this.#expiry.adoptSorted(timesMs, sorted);
  }

  /** Call it when this member stops being the leader. No lease expires here afterwards. */
  demote(): void {
    this.#isPrimary = false;
    this.#expiry.clear();
    this.#checkpoints.clear();
    for (const lease of this.#leases.values()) {
      lease.expiryMs = Number.POSITIVE_INFINITY;
      lease.queuedMs = Number.POSITIVE_INFINITY;
      lease.checkpointMs = Number.POSITIVE_INFINITY;
    }
    for (const lease of [...this.#waiting.keys()]) this.#settle(lease, "notPrimaryLessor");
  }

  /** Notes what remains of a lease, for the next primary. An unknown lease is ignored. */
  checkpoint(id: LeaseId, remainingSeconds: number): void {
    const lease = this.#leases.get(id);
    if (lease === undefined) return;
    lease.remainingSeconds = remainingSeconds;
    if (this.#persistsCheckpoints()) this.#persist(lease);
    if (this.#isPrimary) this.#checkpoints.add(lease, this.#clock.nowMs());
  }

  /**
   * At most `limit` leases that have expired and should be revoked now. The same lease is named
   * again 3 s later if it is still there, so a revoke that failed is retried. Empty unless primary.
   */
  expired(limit: number = leaseLimits.expiredPerPassMax): LeaseId[] {
    if (!this.#isPrimary) return [];
    return this.#expiry.takeExpired(this.#clock.nowMs(), limit);
  }

  /** Checkpoints to propose now, at most `limit`. Empty unless primary. */
  dueCheckpoints(limit: number = leaseLimits.checkpointsPerProposalMax): DueCheckpoint[] {
    if (!this.#isPrimary) return [];
    return this.#checkpoints.takeDue(this.#clock.nowMs(), limit);
  }

  #persist(lease: Lease): void {
    const record = leasepb.Lease.encode({
      ID: lease.id,
      TTL: lease.ttlSeconds,
      RemainingTTL: lease.remainingSeconds,
    });
    this.#store.put("lease", bigintToBytes(lease.id), record.finish());
  }

  #settle(lease: Lease, refusal: RenewRefusal): void {
    const waiting = this.#waiting.get(lease);
    if (waiting === undefined) return;
    this.#waiting.delete(lease);
    for (const done of waiting) done(refusal);
  }
}

function newLease(id: LeaseId, ttlSeconds: number): Lease {
  return {
    id,
    ttlSeconds,
    remainingSeconds: 0,
    expiryMs: Number.POSITIVE_INFINITY,
    queuedMs: Number.POSITIVE_INFINITY,
    checkpointMs: Number.POSITIVE_INFINITY,
    isRevoked: false,
  };
}

/**
 * Yields the ids of the leases in short lists, earliest expiry first. The lists are empty until the
 * sort is done. The caller may let other work run between any two.
 */
function* listByExpiry(leases: readonly Lease[]): Generator<LeaseId[], void> {
  const { listedPerStepMax: stepCount } = leaseLimits;
  // The sort needs a copy, since a renewal changes an expiry.
  const expiriesMs = new Float64Array(leases.length);
  for (let i = 0; i < leases.length; i++) {
    if (i > 0 && i % stepCount === 0) yield [];
    expiriesMs[i] = leases[i]!.expiryMs;
  }
  // On a follower every expiry is Infinity, and the difference of two is NaN.
  const byExpiry = (left: number, right: number) => expiriesMs[left]! - expiriesMs[right]! || 0;
  const sort = new SteppedSort(leases.length, byExpiry);
  while (!sort.step(stepCount)) yield [];
  for (let at = 0; at < leases.length; at += stepCount) {
    yield Array.from(sort.items.subarray(at, at + stepCount), (i) => leases[i]!.id);
  }
}
