import { mvccpb } from "@kvorum/api";
import { prefixEnd } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import {
  type Client,
  ClientError,
  type Op,
  op,
  type RefusalName,
  type WatchEvent,
  type Watcher,
} from "@kvorum/client";

/** Keys that one request of the first copy reads; as etcd's client/v3/mirror. */
const PAGE_KEYS = 1_000;
/** Bytes of keys and values in one transaction; a server takes requests of 1.5 MiB by default. */
const TXN_BYTES_MAX = 1_000_000;

/** Between two tries, beside the client's own time for dialing. */
const RETRY_MS = 250;

const TURNED_AWAY = new Set<RefusalName | undefined>([
  "noLeader",
  "tooManyRequests",
  "proposalDropped",
]);

const FIRST_KEY = Buffer.from([0]);

export interface MirrorOptions {
  readonly source: Client;
  readonly destination: Client;
  /** Only keys that begin with it are copied. */
  readonly prefix: string;
  /** What stands in the destination where `prefix` stands in the source. */
  readonly destinationPrefix: string;
  readonly txnOpsMax: number;
  /** Called each time a change has to keep waiting for the destination. */
  readonly onWait: (reason: ClientError) => void;
}

/** One change for the destination: `value` undefined deletes the key. */
interface Change {
  readonly key: Buffer;
  readonly value: Buffer | undefined;
}

/**
 * Copies keys and values, without leases, from one cluster to another, then follows every change.
 * The changes of one revision go into one transaction, or into several if they are too many or too
 * large.
 */
export class Mirror {
  readonly #options: MirrorOptions;
  readonly #prefix: Buffer;
  readonly #destinationPrefix: Buffer;
  #copiedCount = 0;
  /** The changes after `copyAll`'s revision. It starts early to notice a restore during the copy. */
  #changes: Watcher | undefined;

  constructor(options: MirrorOptions) {
    this.#options = options;
    this.#prefix = Buffer.from(options.prefix);
    this.#destinationPrefix = Buffer.from(options.destinationPrefix);
  }

  /** Keys put and deleted so far. */
  get copiedCount(): number {
    return this.#copiedCount;
  }

  /**
   * Copies the keys as they are now. A wrong endpoint fails at once; after the first page it waits
   * for either cluster, until `signal` fires.
   * @returns the revision from which to follow changes
   * @throws ClientError of either cluster
   */
  async copyAll(signal: AbortSignal): Promise<number> {
    const { kv } = this.#options.source;
    const isAll = this.#prefix.length === 0;
    const rangeEnd = isAll ? FIRST_KEY : prefixEnd(this.#prefix);
    let start = isAll ? FIRST_KEY : this.#prefix;
    let revision = 0;
    for (;;) {
      const isFirst = revision === 0;
      const patience = isFirst ? {} : { signal, timeoutMs: Number.POSITIVE_INFINITY };
      const page = { rangeEnd, limit: PAGE_KEYS, revision, ...patience };
      const { header, kvs, more } = await kv.get(start, page);
      // The first page tells the revision that all others are read at.
      if (isFirst) {
        revision = header.revision;
        this.#changes = this.#watch(revision + 1);
      }
      await this.#apply(kvs, isFirst ? undefined : signal);
      const last = kvs.at(-1);
      if (!more || last === undefined) return revision + 1;
      start = Buffer.concat([last.key, FIRST_KEY]);
    }
  }

  /**
   * Copies every change from `revision` on, until `signal` ends it. A change that was definitely
   * not applied waits for the destination, because a new mirror would miss what was deleted
   * meanwhile.
   * @param revision after `copyAll`, the one that it returned
   * @throws ClientError of either cluster, for example if `revision` has been compacted
   */
  async follow(revision: number, signal: AbortSignal): Promise<void> {
    const watcher = this.#changes ?? this.#watch(revision);
    const end = () => watcher.cancel();
    signal.addEventListener("abort", end, { once: true });
    if (signal.aborted) end();
    try {
      for await (const { events } of watcher) {
        for (const changes of byRevision(events)) await this.#apply(changes, signal);
      }
    } finally {
      signal.removeEventListener("abort", end);
    }
  }

  #watch(startRevision: number): Watcher {
    const { source, prefix } = this.#options;
    return source.watch(prefix, { prefix: true, startRevision });
  }

  async #apply(changes: readonly Change[], waitsUntil?: AbortSignal): Promise<void> {
    let ops: Op[] = [];
    let bytes = 0;
    for (const { key, value } of changes) {
      const size = key.length + (value?.length ?? 0);
      if (
        ops.length === this.#options.txnOpsMax ||
        (ops.length > 0 && bytes + size > TXN_BYTES_MAX)
      ) {
        await this.#commit(ops, waitsUntil);
        ops = [];
        bytes = 0;
      }
      const moved = Buffer.concat([this.#destinationPrefix, key.subarray(this.#prefix.length)]);
      ops.push(value === undefined ? op.delete(moved) : op.put(moved, value));
      bytes += size;
    }
    if (ops.length > 0) await this.#commit(ops, waitsUntil);
  }

  /**
   * A transaction that may have been applied is not retried: it could land after a newer change.
   */
  async #commit(success: readonly Op[], waitsUntil: AbortSignal | undefined): Promise<void> {
    for (;;) {
      try {
        await this.#options.destination.kv.txn({ success });
        this.#copiedCount += success.length;
        return;
      } catch (error) {
        if (!(error instanceof ClientError) || waitsUntil?.aborted !== false) throw error;
        const wasTurnedAway = TURNED_AWAY.has(error.refusal);
        if (!error.isUnsent && !wasTurnedAway) throw error;
        this.#options.onWait(error);
        await new Promise<void>((resolve) => nodeClock.after(RETRY_MS, resolve));
      }
    }
  }
}

function byRevision(events: readonly WatchEvent[]): Change[][] {
  const revisions = new Map<number, Change[]>();
  for (const { type, kv } of events) {
    if (kv === undefined) continue;
    const changes = revisions.get(kv.modRevision) ?? [];
    revisions.set(kv.modRevision, changes);
    const value = type === mvccpb.Event_EventType.DELETE ? undefined : kv.value;
    changes.push({ key: kv.key, value });
  }
  return [...revisions.values()];
}
