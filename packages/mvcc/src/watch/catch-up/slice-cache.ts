import type { Clock, MainRevision, Timer } from "@kvorum/base";
import { limits } from "../../limits.ts";
import type { RevisionEvents } from "../../types.ts";
import { watchLimits } from "../limits.ts";
import { type KeptBytes, LoggedRevision, type LogSlice, revisionBytes } from "./event-log.ts";

/** All revisions with events in [from, next), as the store has read them. */
export interface PastEventsRead {
  readonly from: MainRevision;
  readonly next: MainRevision;
  readonly revisions: readonly RevisionEvents[];
}

interface CachedSlice extends LogSlice {
  /** If set, the slice has only the events of these keys. */
  readonly keys: object | undefined;
  /** Its records, and the objects of its events. */
  readonly readBytes: number;
  readonly kept: KeptBytes;
}

/**
 * Caches recent reads of past events with their wire bytes. A read holds several responses, and a
 * slow client takes one at a time. So reads are kept while their watchers wait for their streams,
 * and dropped after an idle period.
 */
export class SliceCache {
  readonly #clock: Clock;
  /** Least recently used first. */
  #slices: CachedSlice[] = [];
  /** The compact revision at read time. A later compaction removes previous values. */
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
    keys?: object,
  ): LogSlice | undefined {
    if (store.compactRevision !== this.#compactRevision) this.clear();
    this.#compactRevision = store.compactRevision;
    const at = this.#slices.findLastIndex(
      (slice) => slice.keys === keys && slice.from <= main && main < slice.next,
    );
    if (at < 0) return undefined;
    const [slice] = this.#slices.splice(at, 1);
    this.#use(slice!);
    return slice;
  }

  /** @param keys what `find` must be given, if the read has the events of some keys alone */
  add({ from, next, revisions }: PastEventsRead, keys?: object): LogSlice {
    let readBytes = 0;
    for (const revision of revisions) {
      readBytes += revisionBytes(revision) + revision.events.length * limits.eventOverheadBytes;
    }
    const kept = { bytes: 0 };
    const logged = revisions.map((revision) => new LoggedRevision(revision, kept));
    const slice = { keys, from, next, revisions: logged, readBytes, kept };
    this.#use(slice);
    return slice;
  }

  /** Slices grow as their events are encoded, so each use may displace one. */
  #use(slice: CachedSlice): void {
    this.#slices.push(slice);
    this.#trim();
    this.#wasUsed = true;
    this.#timer ??= this.#clock.after(watchLimits.sliceIdleMs, this.#expire);
  }

  /**
   * Keeps the slices that a watcher is in or will reach within a few reads. Also keeps the last few
   * before the present, which a reconnecting client may want.
   * @param positions the next revisions of all lagging watchers
   */
  keepAwaited(positions: readonly MainRevision[], currentRevision: MainRevision): void {
    this.#slices = this.#slices.filter(({ from, next }) => {
      const reach = watchLimits.slicesMax * (next - from);
      const isAwaited = positions.some((position) => from - reach <= position && position < next);
      return isAwaited || currentRevision < from + reach;
    });
  }

  drop(slice: LogSlice): void {
    this.#slices = this.#slices.filter((kept) => kept !== slice);
  }

  /** Drops all but the few that were used last. */
  keepFew(): void {
    this.#slices = this.#slices.slice(-watchLimits.slicesMax);
  }

  clear(): void {
    this.#slices = [];
    this.#timer?.clear();
    this.#timer = undefined;
  }

  #trim(): void {
    const { slicesMax, shortSlicesMax, shortSlicesBytesMax } = watchLimits;
    if (this.#slices.length <= slicesMax) return;
    let bytes = 0;
    const kept = this.#slices.toReversed().filter((slice, i) => {
      bytes += slice.readBytes + slice.kept.bytes;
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
