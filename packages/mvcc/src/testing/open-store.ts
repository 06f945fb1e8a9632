import { type Backend, createMemoryEngine, type FastBackend, MemoryDisk } from "@kvorum/backends";
import { CONSISTENT_INDEX_BYTES, CONSISTENT_INDEX_KEY } from "@kvorum/backends/digest";
import type { LeaseId, MainRevision } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { BufferedBackend } from "../buffer/buffered-backend.ts";
import type { BufferedBackendOptions, CommitPut } from "../buffer/buffered-backend-options.ts";
import type { KeysByLease } from "../lease/keys-by-lease.ts";
import type { LeaseAttachments } from "../lease/lease-attachments.ts";
import { LeasedKeys } from "../lease/leased-keys.ts";
import { Store } from "../store.ts";
import type { StoreOptions } from "../store-options.ts";
import type { RevisionEvents, WatchSink } from "../types.ts";

/** Attachments as the store tells them, by lease. */
export class FakeLeases implements LeaseAttachments {
  readonly keys = new Map<LeaseId, Set<string>>();

  grant(lease: LeaseId): void {
    this.keys.set(lease, new Set());
  }

  has(lease: LeaseId): boolean {
    return this.keys.has(lease);
  }

  attachAll(keys: KeysByLease): void {
    const leased = new LeasedKeys(keys);
    for (const lease of this.keys.keys()) this.keys.set(lease, new Set(leased.of(lease)));
  }

  attach({ key, lease, previous }: { key: string; lease: LeaseId; previous: LeaseId }): void {
    if (previous !== 0n) this.detach({ key, lease: previous });
    this.keys.get(lease)!.add(key);
  }

  detach({ key, lease }: { key: string; lease: LeaseId }): void {
    if (!this.keys.get(lease)!.delete(key)) throw new Error(`${key} was not attached to ${lease}`);
  }
}

export class RecordingSink implements WatchSink {
  isWatched = true;
  createdWatchers = 0;
  readonly told: RevisionEvents[] = [];
  /** Revisions while nobody watched. */
  readonly quiet: MainRevision[] = [];

  wants(): boolean {
    return true;
  }

  passed(main: MainRevision): void {
    this.quiet.push(main);
  }

  *prepare(): Generator<void, void, void> {}

  notify(events: RevisionEvents): void {
    this.told.push(events);
  }

  reset(): void {
    this.told.length = 0;
  }
}

export interface OpenedStore {
  readonly store: Store;
  readonly buffered: BufferedBackend;
  readonly backend: Backend;
  readonly leases: FakeLeases;
  readonly sink: RecordingSink;
  /** Survives `close`: pass it on to open the store again. */
  readonly disk: MemoryDisk;
  close(): Promise<void>;
}

export interface OpenStoreOptions {
  readonly disk?: MemoryDisk;
  readonly leases?: FakeLeases;
  readonly hasGetMany?: boolean;
  readonly hasCheapReads?: boolean;
  readonly buffer?: Partial<BufferedBackendOptions>;
  readonly store?: Partial<StoreOptions>;
}

/** A `beforeCommit` that gives the digest a record to go with. */
export function putPosition(put: CommitPut): void {
  put("meta", CONSISTENT_INDEX_KEY, Buffer.alloc(CONSISTENT_INDEX_BYTES));
}

/** For tests of how much a range does at a time, which a busy machine must not change. */
export const UNTIMED: OpenStoreOptions = { store: { clock: { ...nodeClock, nowMs: () => 0 } } };

/** A store over the memory engine, with the real clock. */
export async function openStore(options: OpenStoreOptions = {}): Promise<OpenedStore> {
  const disk = options.disk ?? new MemoryDisk();
  const backend: FastBackend = await createMemoryEngine({ disk }).open({ directory: "/store" });
  if (options.hasGetMany) backend.getMany = (keys) => keys.map((key) => backend.get("key", key));
  if (options.hasCheapReads) Object.assign(backend, { hasCheapReads: true });
  const onFault = (error: unknown): void => {
    throw error;
  };
  const buffered = new BufferedBackend({
    backend,
    clock: nodeClock,
    onFault,
    beforeCommit: putPosition,
    ...options.buffer,
  });
  const leases = options.leases ?? new FakeLeases();
  const sink = new RecordingSink();
  const store = await Store.open({
    backend: buffered,
    clock: nodeClock,
    leases,
    watchSink: sink,
    ...options.store,
  });
  const close = async (): Promise<void> => {
    await store.close();
    await buffered.close();
  };
  return { store, buffered, backend, leases, sink, disk, close };
}
