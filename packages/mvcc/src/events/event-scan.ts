import { type MainRevision, rethrowInvariant } from "@kvorum/base";
import type { RecordStore } from "../buffer/record-store.ts";
import { checkedView } from "../check/size-check.ts";
import { limits } from "../limits.ts";
import type { BatchCursor } from "../record/batch-cursor.ts";
import { nextBatches } from "../record/next-batches.ts";
import { encodeRevisionKey } from "../record/revision-key.ts";
import type { PastEvents, Revision } from "../types.ts";
import { appendEvent } from "./packed-deletions.ts";
import { copiedEvent, StoredRevision } from "./stored-event.ts";

/**
 * Reads the past events in the engine part by part. The first part takes no more from the engine
 * than it needs. From the second on, the engine's thread scans ahead while the event loop sends:
 *
 *     engine --scan--> batches, each freed once it is read --read--> events of one part
 *
 * Only the events of one part are objects at a time, so they die young. No view stays open between
 * two loads, and a scan that is dropped needs no closing.
 */
export class EventScan {
  readonly #records: RecordStore;
  readonly #endMain: MainRevision;
  /** What is loaded and not read yet, from the record `#index` of the first batch on. */
  readonly #batches: BatchCursor[] = [];
  #index = 0;
  #next: MainRevision;
  /** The first record that is not loaded. */
  #unloaded: Revision;
  /** When reads reach this revision they are in the last load, and the next is prefetched. */
  #lastLoadMain: MainRevision;
  /** A load that failed stays here, so the read that needs its records gets the error. */
  #loading: Promise<void> | undefined;
  #reads = 0;

  /** @param span the revisions `[from, to)`, all of which the engine has committed */
  constructor(
    records: RecordStore,
    { from, to }: { readonly from: MainRevision; readonly to: MainRevision },
  ) {
    this.#records = records;
    this.#endMain = Math.max(from, to);
    this.#next = from;
    this.#unloaded = { main: from, sub: 0 };
    this.#lastLoadMain = from;
  }

  /** The revision that the next part begins with. */
  get next(): MainRevision {
    return this.#next;
  }

  get isDone(): boolean {
    return this.#next === this.#endMain;
  }

  /** A reader has come back for a second part. */
  get isFollowed(): boolean {
    return this.#reads > 1;
  }

  /**
   * The next part, as `EventReader.read` bounds it. One call at a time, and none after an error.
   * @throws as `checkedView`, and what the engine's view throws
   */
  async read(revisionsMax: number): Promise<PastEvents> {
    this.#reads++;
    const collector = new EventCollector(revisionsMax);
    let next = this.#fill(collector);
    while (next === undefined) {
      await this.#load(revisionsMax);
      next = this.#fill(collector);
    }
    this.#next = next;
    if (this.isFollowed && next >= this.#lastLoadMain && this.#unloaded.main < this.#endMain) {
      this.#load(revisionsMax).catch(rethrowInvariant);
    }
    return { revisions: collector.revisions, next };
  }

  /** @returns the revision before which the part ends; undefined if it needs another load */
  #fill(collector: EventCollector): MainRevision | undefined {
    for (let cursor = this.#batches[0]; cursor !== undefined; cursor = this.#batches[0]) {
      for (; this.#index < cursor.count; this.#index++) {
        cursor.moveTo(this.#index);
        if (!collector.add(cursor)) return cursor.main;
      }
      cursor.recycle();
      this.#batches.shift();
      this.#index = 0;
    }
    const { main, sub } = this.#unloaded;
    return sub === 0 && (main > this.#next || main === this.#endMain) ? main : undefined;
  }

  #load(revisionsMax: number): Promise<void> {
    this.#loading ??= this.#loadUpTo(this.#endOfLoad(revisionsMax));
    return this.#loading;
  }

  /** Computes the end from the record sizes, so the engine's thread scans nothing in vain. */
  #endOfLoad(revisionsMax: number): MainRevision {
    const bytes = limits.eventReadBytesMax * (this.isFollowed ? limits.eventAheadReads : 1);
    const weight = { bytes, extraBytes: limits.eventOverheadBytes };
    const end = Math.min(this.#records.sizes.endOf(this.#unloaded, weight), this.#endMain);
    return this.isFollowed ? end : Math.min(end, this.#unloaded.main + revisionsMax);
  }

  async #loadUpTo(endMain: MainRevision): Promise<void> {
    const records = this.#records;
    const { main, sub } = this.#unloaded;
    const range = { start: encodeRevisionKey(main, sub), end: encodeRevisionKey(endMain, 0) };
    const view = await checkedView(records.sizes, () => records.engineView(), { endMain });
    const cursors = await nextBatches(view, range);
    // A long revision may have more batches than one view gives.
    const cut = cursors[limits.scanViewBatches - 1];
    this.#unloaded = cut ? { main: cut.main, sub: cut.sub + 1 } : { main: endMain, sub: 0 };
    this.#batches.push(...cursors);
    this.#lastLoadMain = main;
    this.#loading = undefined;
  }
}

/** Groups records, which come in revision order, by main revision. */
class EventCollector {
  readonly revisions: StoredRevision[] = [];
  readonly #revisionsMax: number;
  #bytes = 0;

  constructor(revisionsMax: number) {
    this.#revisionsMax = revisionsMax;
  }

  /** @returns false when the record begins one revision too many; it is not taken then */
  add(cursor: BatchCursor): boolean {
    const { revisions } = this;
    const { main, sub, isTombstone } = cursor;
    if (main !== revisions.at(-1)?.main) {
      if (revisions.length === this.#revisionsMax) return false;
      if (this.#bytes >= limits.eventReadBytesMax) return false;
      revisions.push(new StoredRevision(main));
    }
    const record = cursor.recordBytes.subarray(cursor.recordStart, cursor.recordEnd);
    this.#bytes += record.length + limits.eventOverheadBytes;
    // A copy, because a slow watcher keeps its events for long, and the batch's memory is freed.
    appendEvent(revisions.at(-1)!.events, copiedEvent({ main, sub }, record, isTombstone));
    return true;
  }
}
