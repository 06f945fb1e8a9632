import { apiError, type RawKeyValue, type ResponseConsumer } from "@kvorum/api";
import { assert } from "@kvorum/base";
import type { RevisionSet } from "../compaction/revision-set.ts";
import { emptyRevision } from "../key-index/found-revision.ts";
import { NumberList } from "../key-index/packed/number-list.ts";
import { limits } from "../limits.ts";
import type { SavedRecords } from "../pins.ts";
import { storedBytes } from "../record/revision-key.ts";
import { fieldBytes, WireRecords } from "../record/wire-records.ts";
import type { StoreState } from "../store-state.ts";
import type { Revision, UnreadKeyValues } from "../types.ts";
import { BatchReader } from "./batch-reader.ts";
import { prefetchRevisions } from "./prefetch.ts";
import { chargeBudget, fitsBudget, portionOf, type ResponseBudget } from "./response-budget.ts";

export interface RecordListOptions {
  /** The revision that is read. */
  readonly at: number;
  /** The budget of a response that consumes the records once. */
  readonly budget?: ResponseBudget;
  /** One of `LIST_TAG`; that of a range if absent. */
  readonly tag?: number;
}

/**
 * The records of a response, known by revision and length. They become wire bytes in batches, as the
 * client consumes them. So a response needs memory for its keys, but not for its values.
 *
 *     add ... --> readAhead (the first batch, in the walk's time slices) --> batches
 */
export class RecordList implements UnreadKeyValues {
  count = 0;
  listBytes = 0;
  readonly #state: StoreState;
  readonly #at: number;
  readonly #budget: ResponseBudget | undefined;
  readonly #tag: number | undefined;
  readonly #mains = new NumberList();
  readonly #subs = new NumberList();
  readonly #lengths = new NumberList();
  /** The index of the first record that is not read yet. */
  #next = 0;
  #ready: WireRecords | undefined;
  /** Records read before a compaction deleted them, by index in this list. */
  #saved: Map<number, RawKeyValue> | undefined;

  constructor(state: StoreState, { at, budget, tag }: RecordListOptions) {
    this.#state = state;
    // A transaction may overwrite what it read. A compaction at its revision then deletes that.
    this.#at = Math.min(at, state.currentRevision);
    this.#budget = budget;
    this.#tag = tag;
  }

  get readyBytes(): number {
    return this.#ready?.length ?? 0;
  }

  /** What is on the heap counts several times. */
  get heldBytes(): number {
    if (this.#next === this.count) return 0;
    const { unreadListBytes, unreadRecordBytes, heapWeight } = limits;
    const onHeap = unreadListBytes + this.#mains.lengthOnHeap * unreadRecordBytes;
    return this.count * unreadRecordBytes + onHeap * (heapWeight - 1);
  }

  /** The record of a put that the index names. @returns its length */
  add(main: number, sub: number): number {
    const length = this.#state.records.sizes.of(main, sub) - storedBytes(0, false);
    assert(length >= 0, "an indexed record has a size");
    this.#mains.push(main);
    this.#subs.push(sub);
    this.#lengths.push(length);
    this.count++;
    this.listBytes += fieldBytes(length);
    return length;
  }

  addKey(key: string): number | undefined {
    const { index, compactRevision } = this.#state;
    if (this.#at < compactRevision || !index.find(key, this.#at, found)) return undefined;
    return this.add(found.main, found.sub);
  }

  /** Reads what was added into the first batch, within the budget. @throws as `RecordReader` */
  readAhead(): void {
    const budget = this.#budget!;
    let end = this.#next;
    let bytes = 0;
    for (; end < this.count && fitsBudget(budget, this.#lengths.at(end)); end++) {
      const size = fieldBytes(this.#lengths.at(end));
      chargeBudget(budget, size);
      bytes += size;
    }
    if (bytes === 0) return;
    this.#ready ??= new WireRecords(this.#state.blocks, this.#tag);
    // Blocks double while the walk goes on.
    this.#read(this.#ready, {
      end,
      bytes: Math.max(bytes, this.#ready.length),
      startMs: undefined,
    });
  }

  takeReady(): WireRecords {
    const ready = this.#ready!;
    this.#ready = undefined;
    return ready;
  }

  keep(): () => void {
    const { pins } = this.#state;
    const { release } = pins.lend(this.#at);
    const saver = (dead: RevisionSet, saved: SavedRecords) => this.#save(dead, saved);
    pins.savers.add(saver);
    return () => {
      pins.savers.delete(saver);
      release();
    };
  }

  /** @param bytesMax replaces the usual size of a batch */
  *batches(consumer?: ResponseConsumer, bytesMax?: number): Generator<WireRecords, void, void> {
    if (this.#ready !== undefined) yield this.takeReady();
    // Each watcher of a long revision goes through the same list, which has no budget.
    for (let next = this.#budget === undefined ? 0 : this.#next; next < this.count;) {
      const usualBytes = this.#state.records.isCold ? limits.coldBatchBytes : limits.batchBytes;
      this.#next = next;
      const batch = this.#readBatch(bytesMax ?? usualBytes, consumer);
      next = this.#next;
      yield batch;
    }
  }

  /**
   * Reads the next records for one time slice: `bytesMax` or the consumer's allowance, and at least
   * one record. A large record that the consumer defers begins a batch, or leaves it empty.
   */
  #readBatch(bytesMax: number, consumer: ResponseConsumer | undefined): WireRecords {
    const { pins, clock, timeBudget, blocks } = this.#state;
    if (pins.isClosed) throw apiError("timeout");
    const portionBytes = portionOf(consumer, bytesMax);
    const defersLarge = consumer?.defersLarge;
    let end = this.#next;
    let bytes = 0;
    for (; end < this.count; end++) {
      const length = this.#lengths.at(end);
      if (bytes > 0 && bytes + fieldBytes(length) > portionBytes) break;
      const isDeferred = defersLarge && length > limits.largeRecordBytes;
      if (isDeferred && (bytes > 0 || consumer.admitsLarge?.(length) === false)) break;
      bytes += fieldBytes(length);
    }
    const batch = new WireRecords(blocks, this.#tag);
    const startMs = clock.nowMs();
    this.#read(batch, { end, bytes, startMs });
    timeBudget.notePiece(startMs);
    return batch;
  }

  #read(batch: WireRecords, part: Part): void {
    const state = this.#state;
    const { end, startMs } = part;
    const endBytes = batch.length + part.bytes;
    const mayBeGone = this.#at < state.compactRevision;
    const reader = new BatchReader(state, batch);
    for (let fetchedEnd = 0; this.#next < end;) {
      const i = this.#next++;
      const main = this.#mains.at(i);
      const sub = this.#subs.at(i);
      const length = this.#lengths.at(i);
      const saved = this.#saved?.get(i);
      if (mayBeGone && !saved && state.records.sizes.of(main, sub) === 0)
        throw apiError("compacted");
      if (i >= fetchedEnd && state.records.isCold) fetchedEnd = this.#prefetch(i, end);
      if (saved === undefined) reader.read(main, sub, length, endBytes - batch.length);
      else {
        const at = batch.append(length, endBytes - batch.length);
        batch.block.set(saved, at);
      }
      if (startMs !== undefined && this.#isSliceOver(batch, length, startMs)) break;
    }
    reader.complete();
  }

  /** Looks at the clock only every few records or kilobytes. */
  #isSliceOver(batch: WireRecords, lastLength: number, startMs: number): boolean {
    const { clock, records, timeBudget } = this.#state;
    const isDue = batch.count % limits.rangeStallRecords === 0;
    if (!isDue && batch.length % limits.sharedBatch.checkBytes > lastLength) return false;
    // Short batches would fetch few records from the disk together.
    const mayYield = batch.length >= limits.sharedBatch.bytesMin && !records.isCold;
    const tookMs = clock.nowMs() - startMs;
    return tookMs >= limits.rangeStallMs || (mayYield && tookMs >= timeBudget.ms);
  }

  /**
   * Prefetches only what the batch needs: with many responses, more would be evicted unread.
   * @returns the index of the first record that was not prefetched
   */
  #prefetch(from: number, batchEnd: number): number {
    const length = Math.min(batchEnd - from, limits.readAheadRecords);
    const revisions = Array.from({ length }, (_, i) => this.#revisionAt(from + i));
    if (this.count > 1) prefetchRevisions(this.#state, revisions);
    return from + length;
  }

  #revisionAt(index: number): Revision {
    return { main: this.#mains.at(index), sub: this.#subs.at(index) };
  }

  /**
   * Saves dead records, so that a compaction breaks no response that fits its budget. A longer one
   * may add as much as the caches and the write buffer hold, which all responses share.
   */
  *#save(dead: RevisionSet, shared: SavedRecords): Generator<void, void, void> {
    const { reader, records, compactRevision } = this.#state;
    const budget = this.#budget;
    if (budget === undefined || this.#at >= compactRevision) return;
    const sharedBytesMax = reader.bytesMax + records.bufferedBytesMax;
    if (this.listBytes > limits.responseReadBytes + sharedBytesMax) return;
    for (let i = this.#next; i < this.count; i++) {
      const { main, sub } = this.#revisionAt(i);
      const isDead = dead.hasPut(main, sub) && !this.#saved?.has(i);
      if (isDead) {
        const name = `${main}.${sub}`;
        if (!shared.records.has(name)) {
          if (budget.sparedBytes > 0) budget.sparedBytes -= this.#lengths.at(i);
          else if (shared.bytes < sharedBytesMax) shared.bytes += this.#lengths.at(i);
          else return;
          shared.records.set(name, reader.readOnce(main, sub));
        }
        this.#saved ??= new Map();
        this.#saved.set(i, shared.records.get(name)!);
      }
      if (isDead || i % limits.indexCompactionUnits === 0) yield;
    }
  }
}

/** The next records to read. */
interface Part {
  /** The index after the last one. */
  readonly end: number;
  /** The space to expect for them. */
  readonly bytes: number;
  /** The start of a time slice, at whose end the read stops early. */
  readonly startMs: number | undefined;
}

const found = emptyRevision();
