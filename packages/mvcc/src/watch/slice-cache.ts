import type { Clock, MainRevision, Timer } from "@kvorum/base";
import type { LogSlice } from "./event-log.js";
import { watchLimits } from "./limits.js";

/**
 * The last reads of the history, with the wire bytes that were made of them. A read holds several
 * responses, and a slow client takes one at a time: so reads are kept while their watchers wait for
 * their streams, and dropped when nobody has asked for a while.
 */
export class SliceCache {
  readonly #clock: Clock;
  /** The one used last at the end. */
  #slices: LogSlice[] = [];
  readonly #bytes = new WeakMap<LogSlice, number>();
  /** The compaction they know of: a later one takes previous values away. */
  #compactRevision: MainRevision = 0;
  #timer: Timer | undefined;
  #wasUsed = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** A slice that has revision `main`, of just these `keys`. */
  find(
    main: MainRevision,
    store: { readonly compactRevision: MainRevision },
    keys?: LogSlice["keys"],
  ): LogSlice | undefined {
    if (store.compactRevision !== this.#compactRevision) this.clear();
    this.#compactRevision = store.compactRevision;
    const at = this.#slices.findLastIndex(
      (slice) => slice.keys === keys && slice.from <= main && main < slice.next,
    );
    if (at < 0) return undefined;
    const [slice] = this.#slices.splice(at, 1);
    this.add(slice!);
    return slice;
  }

  add(slice: LogSlice): void {
    this.#slices.push(slice);
    while (this.#isOverfull) this.#slices.shift();
    this.#wasUsed = true;
    this.#timer ??= this.#clock.after(watchLimits.sliceIdleMs, this.#expire);
  }

  clear(): void {
    this.#slices = [];
    this.#timer?.clear();
    this.#timer = undefined;
  }

  get #isOverfull(): boolean {
    const { length } = this.#slices;
    if (length <= watchLimits.slicesMax) return false;
    const bytes = this.#slices.reduce((sum, slice) => sum + this.#bytesOf(slice), 0);
    return length > watchLimits.shortSlicesMax || bytes > watchLimits.shortSlicesBytesMax;
  }

  #bytesOf(slice: LogSlice): number {
    let bytes = this.#bytes.get(slice);
    if (bytes !== undefined) return bytes;
    bytes = 0;
    for (const { events } of slice.revisions) {
      for (const { event } of events) {
        // All that makes a deletion long is its old value, which may yet be read.
        const ofValue = event.type === "put" ? event.kv.length : watchLimits.keptPreviousBytesMax;
        bytes += ofValue + watchLimits.sliceEventBytes;
      }
    }
    this.#bytes.set(slice, bytes);
    return bytes;
  }

  readonly #expire = (): void => {
    if (this.#wasUsed) this.#timer = this.#clock.after(watchLimits.sliceIdleMs, this.#expire);
    else this.clear();
    this.#wasUsed = false;
  };
}
