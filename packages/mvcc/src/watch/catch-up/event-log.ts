import type { MainRevision } from "@kvorum/base";
import { isPacked, kvBytesOf } from "../../events/packed-deletions.ts";
import type { RevisionEvents, StoreEvent, WatchSource } from "../../types.ts";
import { encodeEventField } from "../delivery/wire.ts";
import { watchLimits } from "../limits.ts";
import type { EventsByKey } from "./events-by-key.ts";

/** Counts the wire bytes that a group of events keeps. */
export interface KeptBytes {
  bytes: number;
}

/** An event and its wire bytes, encoded on first use and cached within `watchLimits`. */
export class LoggedEvent {
  readonly event: StoreEvent;
  /** Its previous value was read or prefetched. */
  isPreviousFetched = false;
  readonly #kept: KeptBytes | undefined;
  #plain: Uint8Array | undefined;
  #withPrevious: Uint8Array | WeakRef<Uint8Array> | undefined;

  /** @param kept the byte count of its group; undefined for a live event */
  constructor(event: StoreEvent, kept?: KeptBytes) {
    this.event = event;
    this.#kept = kept;
  }

  /** What it has added to its group's count. */
  get keptBytes(): number {
    const made = this.#withPrevious;
    const withPrevious = made instanceof WeakRef || made === this.#plain ? 0 : (made?.length ?? 0);
    return (this.#plain?.length ?? 0) + withPrevious;
  }

  /** The element of `WatchResponse.events` without prev_kv. */
  plain(): Uint8Array {
    this.#plain ??= this.#counted(encodeEventField(this.event, undefined));
    return this.#plain;
  }

  /** The same with prev_kv, where the key existed before and that is not compacted. */
  withPrevious(source: WatchSource): Uint8Array {
    const kept = this.#withPrevious;
    const made = kept instanceof WeakRef ? kept.deref() : kept;
    if (made !== undefined) return made;
    const { event } = this;
    this.isPreviousFetched = true;
    const previous = event.isCreate
      ? undefined
      : source.keyValueAt(event.key, event.revision.main - 1);
    if (previous === undefined) {
      this.#withPrevious = this.plain();
      return this.#withPrevious;
    }
    const bytes = encodeEventField(event, previous);
    const fitsBudget =
      previous.length <= watchLimits.keptPreviousBytesMax &&
      (this.#kept?.bytes ?? 0) < watchLimits.keptWireBytesMax;
    this.#withPrevious = fitsBudget ? this.#counted(bytes) : new WeakRef(bytes);
    return bytes;
  }

  #counted(bytes: Uint8Array): Uint8Array {
    if (this.#kept !== undefined) this.#kept.bytes += bytes.length;
    return bytes;
  }
}

/** The same events, one object for each. Those that were packed don't keep their wire bytes. */
export function* unpackLogged(events: Iterable<LoggedEvent>): Generator<LoggedEvent, void, void> {
  for (const logged of events) {
    if (!isPacked(logged.event)) yield logged;
    else for (const event of logged.event.unpack()) yield new LoggedEvent(event);
  }
}

/** A class for the same reason as `StoredRevision`. */
export class LoggedRevision {
  readonly main: MainRevision;
  readonly events: readonly LoggedEvent[];
  /** Some of the events are `PackedDeletions`. */
  readonly isPacked: boolean;
  /** How many watchers have read all of a long one. */
  scans = 0;
  /** The index by key, built after a few full scans. */
  byKey: EventsByKey<LoggedEvent> | undefined;

  constructor({ main, events }: RevisionEvents, kept?: KeptBytes) {
    this.main = main;
    this.events = events.map((event) => new LoggedEvent(event, kept));
    this.isPacked = events.some(isPacked);
  }
}

/** Where the store stands. */
export type StorePosition = Pick<WatchSource, "currentRevision" | "compactRevision">;

/** All revisions with events in [from, next), in order. */
export interface LogSlice {
  readonly from: MainRevision;
  readonly next: MainRevision;
  readonly revisions: readonly LoggedRevision[];
}

/**
 * A fixed-size ring of the latest revisions, without gaps and bounded in number and bytes. A
 * watcher that fell behind briefly continues from here, and a slow read of past events is completed
 * from here. While nobody is behind it keeps very few, so that events die young; the first watcher
 * to fall behind then gets them from the store, whose newest events are usually in memory too.
 *
 * The wire bytes of live events are not kept: few are needed again, and objects that die young are
 * cheap to collect. Those made for lagging watchers are kept, because a client that is slower than
 * the writes holds up all its watchers, and each turn that serves some of them needs the same
 * revisions.
 */
export class EventLog {
  readonly #revisions: (RevisionEvents | undefined)[] = [];
  /** The requested revisions with their cached wire bytes, indexed like `#revisions`. */
  readonly #asked: (LoggedRevision | undefined)[] = [];
  #kept: KeptBytes = { bytes: 0 };
  /** The compact revision at encoding time. A later compaction removes previous values. */
  #compactRevision: MainRevision = 0;
  /** Ever-growing sequence numbers. A revision's slot is its number modulo the ring's size. */
  #first = 0;
  #end = 0;
  #bytes = 0;
  /** The `#end` from which on the log is kept short. */
  #shortFrom = 0;

  append(revision: RevisionEvents): void {
    const share = this.#end < this.#shortFrom ? 1 : watchLimits.unasked.share;
    while (this.#end - this.#first >= SIZE * share) this.#evict();
    this.#revisions[this.#end % SIZE] = revision;
    this.#end++;
    this.#bytes += loggedBytes(revision);
    const bytesMax = watchLimits.recentBytesMax * share;
    while (this.#bytes > bytesMax && this.#end - this.#first > 1) this.#evict();
  }

  /** Keeps the log at full length for a while, because it is likely to be read soon. */
  keepLong(): void {
    this.#shortFrom = this.#end + watchLimits.unasked.revisions;
  }

  /** Forgets everything: revisions may have passed without being appended. */
  clear(): void {
    while (this.#first < this.#end) this.#evict();
  }

  /** Whether the log has every revision from `from` on. False for an empty log. */
  reaches(from: MainRevision): boolean {
    const first = this.#revisions[this.#first % SIZE];
    return first !== undefined && first.main <= from;
  }

  /**
   * Everything from `from` up to the store's revision, which the log holds unless it is empty;
   * undefined when the log doesn't reach back that far.
   */
  since(from: MainRevision, store: StorePosition): LogSlice | undefined {
    const { currentRevision: current, compactRevision } = store;
    this.keepLong();
    if (from > current) return { from, next: from, revisions: [] };
    if (!this.reaches(from)) return undefined;
    if (compactRevision !== this.#compactRevision) this.forgetBytes();
    this.#compactRevision = compactRevision;
    let start = this.#end;
    while (start > this.#first && this.#revisions[(start - 1) % SIZE]!.main >= from) start--;
    const revisions: LoggedRevision[] = [];
    for (let i = start; i < this.#end; i++) {
      const slot = i % SIZE;
      this.#asked[slot] ??= new LoggedRevision(this.#revisions[slot]!, this.#kept);
      revisions.push(this.#asked[slot]);
    }
    return { from, next: current + 1, revisions };
  }

  /** Drops the cached wire bytes. Call it when no watcher lags any more. */
  forgetBytes(): void {
    this.#asked.length = 0;
    this.#kept = { bytes: 0 };
  }

  #evict(): void {
    const slot = this.#first % SIZE;
    this.#bytes -= loggedBytes(this.#revisions[slot]!);
    this.#revisions[slot] = undefined;
    this.#first++;
    const asked = this.#asked.length > 0 ? this.#asked[slot] : undefined;
    if (asked === undefined) return;
    for (const { keptBytes } of asked.events) this.#kept.bytes -= keptBytes;
    this.#asked[slot] = undefined;
  }
}

const SIZE = watchLimits.recentRevisionsMax;

/** The first index at or behind `start` whose revision is at least `main`. */
export function lowerBound(
  revisions: readonly LoggedRevision[],
  start: number,
  main: MainRevision,
): number {
  let low = start;
  let high = revisions.length;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (revisions[middle]!.main < main) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** The ring's size bounds the objects of each revision's first event, but not those of the others. */
function loggedBytes(revision: RevisionEvents): number {
  return revisionBytes(revision) + (revision.events.length - 1) * watchLimits.eventObjectsBytes;
}

/** KeyValue bytes of a revision. */
export function revisionBytes(revision: RevisionEvents): number {
  let bytes = 0;
  for (const event of revision.events) bytes += kvBytesOf(event);
  return bytes;
}
