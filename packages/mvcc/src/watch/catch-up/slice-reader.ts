import type { MainRevision } from "@kvorum/base";
import { isPacked } from "../../events/packed-deletions.ts";
import type { WatchSource } from "../../types.ts";
import { Batch } from "../delivery/batch.ts";
import { EncodedEvents, passes } from "../delivery/encoded-events.ts";
import { encodeHead } from "../delivery/wire.ts";
import { watchLimits } from "../limits.ts";
import { mapKeyOf } from "../map-key.ts";
import { rangeOf, selects } from "../selector.ts";
import type { ResponseKind, Selector } from "../watcher.ts";
import {
  type LoggedEvent,
  type LoggedRevision,
  type LogSlice,
  lowerBound,
  unpackLogged,
} from "./event-log.ts";
import { EventsByKey } from "./events-by-key.ts";

/** What a watcher gets out of a slice. */
export interface Portion {
  /** undefined: nothing matches. */
  readonly batch: Batch | undefined;
  /** The watcher's next revision: the slice's end, or less if the response is full. */
  readonly next: MainRevision;
}

/**
 * Builds one turn's responses for the watchers of one slice. Watchers of the same kind at the same
 * revision share a response.
 */
export class SliceReader {
  readonly slice: LogSlice;
  readonly #source: WatchSource;
  readonly #header: (revision: MainRevision) => Uint8Array;
  /** The header field that was encoded last; most portions end where the slice does. */
  #head: { readonly next: MainRevision; readonly bytes: Uint8Array } | undefined;
  readonly #portions = new Map<ResponseKind, Map<MainRevision, Portion>>();
  readonly #shortPortions = new Map<ResponseKind, Map<MainRevision, Portion>>();
  /** The events of the short revisions, and their indexes; a long revision has its own. */
  #short: readonly LoggedEvent[] | undefined;
  #byKey: Map<string, LoggedEvent[]> | undefined;
  #byRange: EventsByKey<LoggedEvent> | undefined;
  #long: readonly LoggedRevision[] | undefined;
  /** A lookup would list all events of packed deletions at once. */
  #isPacked: boolean | undefined;
  #scans = 0;
  /** Events that were looked at: those of the watcher's keys, and the others. */
  #selected = 0;
  #skipped = 0;
  /** The total size of all responses. */
  #bytes = 0;

  /** @param header encodes the header of a response */
  constructor(
    slice: LogSlice,
    source: WatchSource,
    header: (revision: MainRevision) => Uint8Array,
  ) {
    this.slice = slice;
    this.#source = source;
    this.#header = header;
  }

  /**
   * @param from within the slice
   * @param isShort see `watchLimits.congestedResponseBytesMax`
   * @returns undefined if it would have to be built, and the reader has done a turn's work
   */
  portion(kind: ResponseKind, from: MainRevision, isShort: boolean): Portion | undefined {
    const portions = isShort ? this.#shortPortions : this.#portions;
    let byRevision = portions.get(kind);
    if (byRevision === undefined) {
      byRevision = new Map();
      portions.set(kind, byRevision);
    }
    let portion = byRevision.get(from);
    if (portion === undefined && !this.#isSpent) {
      portion = this.#read(kind, from, isShort);
      byRevision.set(from, portion);
      this.#bytes += portion.batch?.bodyLength ?? 0;
    }
    return portion;
  }

  get #isSpent(): boolean {
    const { turnEventsMax, turnEventBytesMax } = watchLimits;
    return this.#selected >= turnEventsMax || this.#bytes >= turnEventBytesMax;
  }

  #read(kind: ResponseKind, from: MainRevision, isShort: boolean): Portion {
    const encoded = new EncodedEvents();
    let next = this.slice.next;
    let revisions = 0;
    let current = -1;
    let eventsBefore = 0;
    const matches = this.matches(kind, from);
    for (const logged of kind.prevKv ? encoded.ahead(matches, this.#source) : matches) {
      const { main } = logged.event.revision;
      if (main !== current) {
        // A revision is never split: the response ends before one, not within it.
        const isEnough = isShort && encoded.bytes >= watchLimits.congestedResponseBytesMax;
        if (revisions >= watchLimits.revisionsPerBatchMax || encoded.isFull || isEnough) {
          next = main;
          break;
        }
        current = main;
        revisions++;
        eventsBefore = encoded.events.length;
      }
      encoded.add(kind, logged, this.#source);
      // A long revision goes alone: with others it might exceed the client's message limit.
      if (eventsBefore > 0 && encoded.isTooLongToJoin) {
        encoded.keepFirst(eventsBefore);
        next = main;
        break;
      }
    }
    if (encoded.events.length === 0) return { batch: undefined, next };
    const head = this.#headBefore(next);
    return { batch: new Batch({ from, next, head, encoded }), next };
  }

  /**
   * The header carries the revision up to which the watcher has everything, not the store's,
   * because clients resume after it. With etcd that is safe only until a watcher is 1,000 of its
   * own revisions behind.
   */
  #headBefore(next: MainRevision): Uint8Array {
    if (this.#head?.next !== next) this.#head = { next, bytes: encodeHead(this.#header(next - 1)) };
    return this.#head.bytes;
  }

  /** The events of the slice from that revision on which a watcher of that kind gets, in order. */
  *matches(kind: ResponseKind, from: MainRevision): Iterable<LoggedEvent> {
    const { selector } = kind;
    const inShort = this.#lookUp(selector);
    if (inShort !== undefined) {
      for (const logged of this.#withLong(inShort, selector)) {
        this.#selected++;
        if (logged.event.revision.main >= from && passes(kind, logged)) yield logged;
      }
      return;
    }
    this.#scans++;
    const { revisions } = this.slice;
    for (let i = lowerBound(revisions, 0, from); i < revisions.length; i++) {
      for (const logged of candidates(revisions[i]!, selector)) {
        const isSelected = selects(selector, logged.event.key);
        if (isSelected) this.#selected++;
        else this.#skipped++;
        if (isSelected && passes(kind, logged)) yield logged;
      }
    }
  }

  /** The selector's events in the short revisions; undefined where a scan costs less. */
  #lookUp(selector: Selector): readonly LoggedEvent[] | undefined {
    if (this.#scans < SCANS_BEFORE_INDEX) return undefined;
    this.#isPacked ??= this.slice.revisions.some((revision) => revision.isPacked);
    if (this.#isPacked) return undefined;
    if (selector.end !== undefined && this.#skipped <= this.#selected) return undefined;
    this.#short ??= this.slice.revisions.flatMap((one) => (isLong(one) ? [] : one.events));
    if (selector.end === undefined) {
      this.#byKey ??= groupByKey(this.#short);
      return this.#byKey.get(mapKeyOf(selector.key)) ?? [];
    }
    if (this.#skipped <= SCANS_BEFORE_INDEX * this.#short.length) return undefined;
    this.#byRange ??= new EventsByKey(this.#short);
    const range = rangeOf(selector);
    const isNarrow = this.#byRange.count(range) <= NARROW_SHARE * this.#short.length;
    return isNarrow ? this.#byRange.of(range) : undefined;
  }

  #withLong(inShort: readonly LoggedEvent[], selector: Selector): readonly LoggedEvent[] {
    this.#long ??= this.slice.revisions.filter(isLong);
    if (this.#long.length === 0) return inShort;
    const inLong = this.#long.flatMap((revision) => [...candidates(revision, selector)]);
    return [...inShort, ...inLong.filter(({ event }) => selects(selector, event.key))].sort(
      (a, b) => a.event.revision.main - b.event.revision.main,
    );
  }
}

function groupByKey(events: readonly LoggedEvent[]): Map<string, LoggedEvent[]> {
  const byKey = new Map<string, LoggedEvent[]>();
  for (const logged of events) {
    const key = mapKeyOf(logged.event.key);
    const group = byKey.get(key);
    if (group === undefined) byKey.set(key, [logged]);
    else group.push(logged);
  }
  return byKey;
}

/** A long revision has an index of its own, which outlives the turn: a reader serves only some. */
function candidates(revision: LoggedRevision, selector: Selector): Iterable<LoggedEvent> {
  if (revision.isPacked) {
    const { start, end } = rangeOf(selector);
    const isOutside = ({ event }: LoggedEvent) =>
      (isPacked(event) ? event.greatestKey : event.key) < start ||
      (end !== undefined && event.key >= end);
    return unpackLogged(revision.events.filter((logged) => !isOutside(logged)));
  }
  if (!isLong(revision)) return revision.events;
  if (++revision.scans <= SCANS_BEFORE_INDEX) return revision.events;
  revision.byKey ??= new EventsByKey(revision.events);
  return revision.byKey.of(rangeOf(selector));
}

function isLong({ events }: LoggedRevision): boolean {
  return events.length > watchLimits.scannedEventsMax;
}

/** The first few watchers scan the slice. For more, building an index by key pays. */
const SCANS_BEFORE_INDEX = 4;

/** A range with more of the events is scanned: a scan ends when the response is full. */
const NARROW_SHARE = 1 / 8;
