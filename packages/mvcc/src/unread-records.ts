import { apiError, type RawKeyValue } from "@kvorum/api";
import { assert, varintSize } from "@kvorum/base";
import { readAheadRevisions } from "./gathered-reads.js";
import { limits } from "./limits.js";
import { storedBytes } from "./revision-key.js";
import type { StoreState } from "./store-state.js";

/**
 * The later records of a long reply, known by revision and length alone. They are read as the client
 * takes them, so that a reply needs memory for its keys and not for its values.
 */
export class UnreadRecords {
  readonly #state: StoreState;
  readonly #at: number;
  readonly #mains: number[] = [];
  readonly #subs: number[] = [];
  #listBytes = 0;
  /** The records before this one have been fetched from the disk, if they were there. */
  #fetchedEnd = 0;

  /** @param at the revision that is read */
  constructor(state: StoreState, at: number) {
    this.#state = state;
    this.#at = at;
  }

  get count(): number {
    return this.#mains.length;
  }

  /** Of all of them in a message, each behind its tag and length. */
  get listBytes(): number {
    return this.#listBytes;
  }

  /** The record of a put that the index names. */
  add(main: number, sub: number): void {
    const length = this.#lengthOf(main, sub);
    assert(length >= 0, "an indexed record has a size");
    this.#mains.push(main);
    this.#subs.push(sub);
    this.#listBytes += 1 + varintSize(length) + length;
  }

  /**
   * The records in their order, about a mebibyte at a time. Until the generator is exhausted or
   * returned, a compaction and the store's closing wait for it, `limits.lentPinMs` at most.
   * @throws ApiError compacted when a record has gone since; timeout when the store has
   */
  *batches(): Generator<RawKeyValue[], void, void> {
    const pin = this.#state.pins.lend(this.#at);
    try {
      for (let from = 0; from < this.count; ) {
        if (this.#state.pins.isClosed) throw apiError("timeout");
        const batch = this.#readFrom(from);
        from += batch.length;
        yield batch;
      }
    } finally {
      pin.release();
    }
  }

  #readFrom(from: number): RawKeyValue[] {
    const { clock, reader, records, compactRevision } = this.#state;
    const stallsAtMs = clock.nowMs() + limits.rangeStallMs;
    const mayBeGone = this.#at < compactRevision;
    const batch: RawKeyValue[] = [];
    for (let i = from, bytes = 0; i < this.count && bytes < limits.unreadBatchBytes; i++) {
      const [main, sub] = [this.#mains[i]!, this.#subs[i]!];
      if (mayBeGone && this.#lengthOf(main, sub) < 0) throw apiError("compacted");
      if (i >= this.#fetchedEnd && records.isCold) this.#fetchFrom(i);
      const record = reader.read(main, sub, true);
      batch.push(record);
      bytes += record.length;
      const isTimeToLook = batch.length % limits.rangeStallRecords === 0;
      if (isTimeToLook && clock.nowMs() >= stallsAtMs) break;
    }
    return batch;
  }

  #fetchFrom(from: number): void {
    this.#fetchedEnd = from + limits.readAheadRecords;
    const mains = this.#mains.slice(from, this.#fetchedEnd);
    const revisions = mains.map((main, i) => ({ main, sub: this.#subs[from + i]! }));
    readAheadRevisions(this.#state, revisions);
  }

  /** Negative when a compaction has deleted it. */
  #lengthOf(main: number, sub: number): number {
    return this.#state.records.sizes.of(main, sub) - storedBytes(0, false);
  }
}
