import type { etcdserverpb } from "@kvorum/api";
import { bytesToLatin1, Fifo, QueueMeter } from "@kvorum/base";
import { limits } from "../limits.ts";
import type { StoreState } from "../store-state.ts";
import type { KeyAt, Revision } from "../types.ts";
import { keysReadBy, uncachedRevisions } from "./prefetch.ts";

/** A read that may be deferred. */
export interface DeferredRead {
  /** Once true, nothing is prefetched for it. */
  readonly cancelled?: boolean;
  /** Called when it is the read's turn. Its records were prefetched, if the engine can do that. */
  fetched(): void;
}

/** A read of the key `bytes[start, end)`. */
export interface GatheredRead extends DeferredRead {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

interface Waiting {
  readonly read: DeferredRead;
  readonly revisions: readonly Revision[];
}

/**
 * Queues reads of single keys that would block the event loop: all while records come from the
 * disk, and otherwise those beyond a turn's time for the engine. At the end of a turn, a batch of
 * them waits for the disk together, and is then served for one time slice:
 *
 *     add --> queued --prefetch, a batch at a time--> prefetched --time slices--> fetched()
 *
 * The transport's limit of calls bounds the queue.
 */
export class GatheredReads {
  readonly #state: StoreState;
  readonly #queued = new Fifo<Waiting>();
  readonly #prefetched = new Fifo<DeferredRead>();
  readonly #meter: QueueMeter;
  /** Set while reads wait. It releases the pin that keeps the store from closing. */
  #release: (() => void) | undefined;

  constructor(state: StoreState) {
    this.#state = state;
    this.#meter = new QueueMeter("key_reads", state.clock);
  }

  /** @returns false when the read gains nothing by waiting, and is not taken */
  add(read: GatheredRead): boolean {
    const { records, reader, keyReadsMs, currentRevision } = this.#state;
    if (!records.isCold && keyReadsMs < limits.keyReadsTurnMs) return false;
    const { bytes, start, end } = read;
    if (reader.latest.find(bytes, start, end)) return false;
    const key = bytesToLatin1(bytes.subarray(start, end));
    return this.#add(read, [{ key, main: currentRevision }]);
  }

  /** As `add`, for the single keys of a read-only transaction, whichever branch it will take. */
  addTxn(read: DeferredRead, { compare, success, failure }: etcdserverpb.TxnRequest): boolean {
    const operations = compare.length === 0 ? success : [...success, ...failure];
    return this.#add(read, keysReadBy(this.#state, compare, operations));
  }

  #add(read: DeferredRead, keys: readonly KeyAt[]): boolean {
    const { pins, clock } = this.#state;
    // New reads could otherwise keep a closing store open for good.
    const revisions = pins.isClosing ? [] : uncachedRevisions(this.#state, keys);
    if (revisions.length === 0) return false;
    this.#queued.push({ read, revisions });
    this.#report();
    if (this.#release !== undefined) return true;
    // No compaction waits for this revision: a read chooses its own when it is served.
    this.#release = pins.hold(Number.MAX_SAFE_INTEGER);
    clock.soon(this.#turn);
    return true;
  }

  readonly #turn = (): void => {
    const prefetching = this.#prefetched.length === 0 ? this.#prefetch() : undefined;
    if (prefetching instanceof Promise) void prefetching.then(() => this.#serve());
    else this.#serve();
  };

  #prefetch(): void | Promise<void> {
    const { records } = this.#state;
    const { isCold } = records;
    const batch: Revision[] = [];
    while (this.#queued.length > 0 && batch.length < limits.readAheadRecords) {
      const { read, revisions } = this.#queued.shift()!;
      if (isCold && !read.cancelled) for (const revision of revisions) batch.push(revision);
      this.#prefetched.push(read);
    }
    return records.readAhead(batch, { waits: true });
  }

  #serve(): void {
    const { clock } = this.#state;
    const endMs = clock.nowMs() + limits.keyReadsTurnMs;
    try {
      do this.#prefetched.shift()!.fetched();
      while (this.#prefetched.length > 0 && clock.nowMs() < endMs);
    } finally {
      this.#report();
      if (this.#queued.length + this.#prefetched.length > 0) clock.soon(this.#turn);
      else this.#end();
    }
  }

  #end(): void {
    this.#state.keyReadsMs = 0;
    this.#release!();
    this.#release = undefined;
  }

  #report(): void {
    this.#meter.set(this.#queued.length + this.#prefetched.length);
  }
}
