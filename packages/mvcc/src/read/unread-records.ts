import { apiError, type RawKeyValue, type ResponseConsumer } from "@kvorum/api";
import { assert, varintSize } from "@kvorum/base";
import type { RevisionSet } from "../compaction/revision-set.ts";
import { emptyRevision } from "../key-index/found-revision.ts";
import { NumberList } from "../key-index/packed/number-list.ts";
import { limits } from "../limits.ts";
import { storedBytes } from "../record/revision-key.ts";
import type { StoreState } from "../store-state.ts";
import type { Revision, UnreadKeyValues } from "../types.ts";
import { BatchTimer } from "./batch-timer.ts";
import { prefetchRevisions } from "./prefetch.ts";
import { RecordList } from "./record-list.ts";
import { endsBatch, portionOf, type ResponseBudget } from "./response-budget.ts";

/**
 * The later records of a long response, known only by revision and length. They are read as the
 * client consumes them, so a response needs memory for its keys but not for its values.
 */
export class UnreadRecords implements UnreadKeyValues {
  readonly #state: StoreState;
  readonly #at: number;
  readonly #mains = new NumberList();
  readonly #subs = new NumberList();
  readonly #budget: ResponseBudget | undefined;
  #listBytes = 0;
  /** How many records have left in batches. */
  #taken = 0;
  /** Records read before a compaction deleted them, by index in this list. */
  #saved: Map<number, RawKeyValue> | undefined;

  /**
   * @param at the revision that is read
   * @param budget the budget of a response that consumes the records once
   */
  constructor(state: StoreState, at: number, budget?: ResponseBudget) {
    this.#budget = budget;
    this.#state = state;
    // A transaction may overwrite what it read. A compaction at its revision then deletes that.
    this.#at = Math.min(at, state.currentRevision);
  }

  get count(): number {
    return this.#mains.length;
  }

  get listBytes(): number {
    return this.#listBytes;
  }

  /** What is on the heap counts several times. */
  get heldBytes(): number {
    const { unreadListBytes, unreadRecordBytes, heapWeight } = limits;
    const onHeap = unreadListBytes + this.#mains.lengthOnHeap * unreadRecordBytes;
    return this.count * unreadRecordBytes + onHeap * (heapWeight - 1);
  }

  /** The record of a put that the index names. @returns its length */
  add(main: number, sub: number): number {
    const length = this.#lengthOf(main, sub);
    assert(length >= 0, "an indexed record has a size");
    this.#mains.push(main);
    this.#subs.push(sub);
    this.#listBytes += 1 + varintSize(length) + length;
    return length;
  }

  addKey(key: string): number | undefined {
    const { index, compactRevision } = this.#state;
    if (this.#at < compactRevision || !index.find(key, this.#at, found)) return undefined;
    return this.add(found.main, found.sub);
  }

  keep(): () => void {
    const { pins } = this.#state;
    const { release } = pins.lend(this.#at);
    const saver = (dead: RevisionSet) => this.#save(dead);
    pins.savers.add(saver);
    return () => {
      pins.savers.delete(saver);
      release();
    };
  }

  *batches(consumer?: ResponseConsumer): Generator<RawKeyValue[], void, void> {
    for (let from = 0; from < this.count;) {
      if (this.#state.pins.isClosed) throw apiError("timeout");
      const batch = this.#readFrom(from, consumer);
      from += batch.length;
      this.#taken = from;
      yield batch;
    }
  }

  /** A single record is cached, since many responses may wait for the same one. */
  get #isScan(): boolean {
    return this.count > 1;
  }

  #readFrom(from: number, consumer: ResponseConsumer | undefined): RawKeyValue[] {
    const bytesMax = portionOf(consumer, limits.unreadBatchBytes);
    const defersLarge = consumer?.defersLarge;
    const { records, compactRevision } = this.#state;
    const timer = new BatchTimer(this.#state);
    const mayBeGone = this.#at < compactRevision;
    let fetchedEnd = from;
    const batch = new RecordList(this.#state);
    for (let i = from, bytes = 0; i < this.count && bytes < bytesMax; i++) {
      const [main, sub] = [this.#mains.at(i), this.#subs.at(i)];
      const saved = this.#saved?.get(i);
      if (mayBeGone && !saved && this.#lengthOf(main, sub) < 0) throw apiError("compacted");
      if (defersLarge && endsBatch(consumer, batch, saved?.length ?? this.#lengthOf(main, sub)))
        break;
      if (i >= fetchedEnd && records.isCold) fetchedEnd = this.#prefetchFrom(i, bytesMax - bytes);
      if (saved !== undefined) batch.push(saved);
      bytes += saved?.length ?? batch.add(main, sub, this.#isScan);
      if (timer.isOver(batch, bytes)) break;
    }
    const complete = batch.complete();
    timer.end();
    return complete;
  }

  /**
   * Saves dead records, so that a small allowance doesn't break a response that fits the budget.
   */
  *#save(dead: RevisionSet): Generator<void, void, void> {
    const budget = this.#budget;
    if (budget?.sparedBytes === undefined || this.#at >= this.#state.compactRevision) return;
    for (let i = this.#taken; i < this.count && budget.sparedBytes > 0; i++) {
      const [main, sub] = [this.#mains.at(i), this.#subs.at(i)];
      const isDead = dead.hasPut(main, sub);
      if (isDead) {
        const { reader } = this.#state;
        const record = this.#isScan ? reader.readOnce(main, sub) : reader.read(main, sub);
        this.#saved ??= new Map();
        this.#saved.set(i, record);
        budget.sparedBytes -= record.length;
      }
      if (isDead || i % limits.indexCompactionUnits === 0) yield;
    }
  }

  /**
   * Prefetches only what the batch needs: with many responses, more would be evicted unread.
   * @returns the index of the first record that was not prefetched
   */
  #prefetchFrom(from: number, bytesMax: number): number {
    const end = Math.min(this.count, from + limits.readAheadRecords);
    const revisions: Revision[] = [];
    for (let i = from, bytes = 0; i < end && bytes < bytesMax; i++) {
      const [main, sub] = [this.#mains.at(i), this.#subs.at(i)];
      revisions.push({ main, sub });
      bytes += this.#lengthOf(main, sub);
    }
    prefetchRevisions(this.#state, revisions);
    return from + revisions.length;
  }

  /** Negative when a compaction has deleted it. */
  #lengthOf(main: number, sub: number): number {
    return this.#state.records.sizes.of(main, sub) - storedBytes(0, false);
  }
}

const found = emptyRevision();
