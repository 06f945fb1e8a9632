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
  #findsSinceTrim = 0;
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
    this.#use(slice!);
    // Slices grow as their events are encoded, but weighing them costs more than a short response.
    if (++this.#findsSinceTrim === watchLimits.sliceFindsPerTrim) this.#trim();
    return slice;
  }

  add(slice: LogSlice): void {
    this.#use(slice);
    this.#trim();
  }

  #use(slice: LogSlice): void {
    this.#slices.push(slice);
    this.#wasUsed = true;
    this.#timer ??= this.#clock.after(watchLimits.sliceIdleMs, this.#expire);
  }

  clear(): void {
    this.#slices = [];
    this.#timer?.clear();
    this.#timer = undefined;
  }

  #trim(): void {
    const { slicesMax, shortSlicesMax, shortSlicesBytesMax } = watchLimits;
    this.#findsSinceTrim = 0;
    if (this.#slices.length <= slicesMax) return;
    let bytes = 0;
    const kept = this.#slices.toReversed().filter((slice, i) => {
      bytes += bytesOf(slice);
      return i < slicesMax || (i < shortSlicesMax && bytes <= shortSlicesBytesMax);
    });
    this.#slices = kept.reverse();
  }

  readonly #expire = (): void => {
    if (this.#wasUsed) this.#timer = this.#clock.after(watchLimits.sliceIdleMs, this.#expire);
    else this.clear();
    this.#wasUsed = false;
  };
}

function bytesOf({ revisions }: LogSlice): number {
  let bytes = 0;
  for (const { events } of revisions) {
    for (const { heldBytes } of events) bytes += heldBytes + watchLimits.sliceEventBytes;
  }
  return bytes;
}
