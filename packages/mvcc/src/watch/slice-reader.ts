import type { MainRevision } from "@kvorum/base";
import type { WatchSource } from "../types.js";
import { Batch } from "./batch.js";
import { EncodedEvents, passes } from "./encoded-events.js";
import { type LoggedEvent, type LoggedRevision, type LogSlice, lowerBound } from "./event-log.js";
import { EventsByKey } from "./events-by-key.js";
import { watchLimits } from "./limits.js";
import { mapKeyOf } from "./map-key.js";
import { rangeOf, selects } from "./selector.js";
import type { ResponseKind, Selector } from "./watcher.js";
import { encodeHead } from "./wire.js";

/** What a watcher gets out of a slice. */
export interface Portion {
  /** undefined: nothing matches. */
  readonly batch: Batch | undefined;
  /** Where it stands then: the slice's end, or less when the response is full. */
  readonly next: MainRevision;
}

/**
 * Builds the responses for the watchers of one slice. Watchers of the same kind at the same
 * revision share a response.
 */
export class SliceReader {
  readonly slice: LogSlice;
  readonly #source: WatchSource;
  readonly #header: (revision: MainRevision) => Uint8Array;
  /** The header field that was encoded last; most portions end where the slice does. */
  #head: { readonly next: MainRevision; readonly bytes: Uint8Array } | undefined;
  readonly #portions = new Map<ResponseKind, Map<MainRevision, Portion>>();
  #byKey: Map<string, LoggedEvent[]> | undefined;
  /** The revisions that `#byKey` leaves out. */
  readonly #long: LoggedRevision[] = [];
  #scans = 0;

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

  /** @param from within the slice */
  portion(kind: ResponseKind, from: MainRevision): Portion {
    let places = this.#portions.get(kind);
    if (places === undefined) {
      places = new Map();
      this.#portions.set(kind, places);
    }
    let portion = places.get(from);
    if (portion === undefined) {
      portion = this.#read(kind, from);
      places.set(from, portion);
    }
    return portion;
  }

  #read(kind: ResponseKind, from: MainRevision): Portion {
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
        if (revisions >= watchLimits.revisionsPerBatchMax || encoded.isFull) {
          next = main;
          break;
        }
        current = main;
        revisions++;
        eventsBefore = encoded.events.length;
      }
      encoded.add(kind, logged, this.#source);
      // A long revision goes alone: with others it might be more than its client takes.
      if (eventsBefore > 0 && encoded.isTooLongToJoin) {
        encoded.keepFirst(eventsBefore);
        next = main;
        break;
      }
    }
    if (encoded.events.length === 0) return { batch: undefined, next };
    const head = this.#headBefore(next);
    return { batch: new Batch({ from, next, head, encoded, isShared: false }), next };
  }

  /**
   * The header has the revision up to which the watcher has everything, not the store's: clients resume
   * behind it. With etcd that is safe until a watcher is 1,000 of its own revisions behind.
   */
  #headBefore(next: MainRevision): Uint8Array {
    if (this.#head?.next !== next) this.#head = { next, bytes: encodeHead(this.#header(next - 1)) };
    return this.#head.bytes;
  }

  /** The events of the slice from that revision on which a watcher of that kind gets, in order. */
  *matches(kind: ResponseKind, from: MainRevision): Iterable<LoggedEvent> {
    const { selector } = kind;
    if (selector.end === undefined && this.#scans >= SCANS_BEFORE_INDEX) {
      for (const logged of this.#keyEvents(selector)) {
        if (logged.event.revision.main >= from && passes(kind, logged)) yield logged;
      }
      return;
    }
    this.#scans++;
    const { revisions } = this.slice;
    for (let i = lowerBound(revisions, 0, from); i < revisions.length; i++) {
      for (const logged of candidates(revisions[i]!, selector)) {
        if (selects(selector, logged.event.key) && passes(kind, logged)) yield logged;
      }
    }
  }

  #keyEvents(selector: Selector): readonly LoggedEvent[] {
    this.#byKey ??= this.#indexShortRevisions();
    const inShort = this.#byKey.get(mapKeyOf(selector.key)) ?? [];
    if (this.#long.length === 0) return inShort;
    const inLong = this.#long.flatMap((revision) => candidates(revision, selector));
    return [...inShort, ...inLong.filter(({ event }) => event.key === selector.key)].sort(
      (a, b) => a.event.revision.main - b.event.revision.main,
    );
  }

  #indexShortRevisions(): Map<string, LoggedEvent[]> {
    const byKey = new Map<string, LoggedEvent[]>();
    for (const revision of this.slice.revisions) {
      if (isLong(revision)) {
        this.#long.push(revision);
        continue;
      }
      for (const logged of revision.events) {
        const key = mapKeyOf(logged.event.key);
        const events = byKey.get(key);
        if (events === undefined) byKey.set(key, [logged]);
        else events.push(logged);
      }
    }
    return byKey;
  }
}

/** A long revision has an index of its own, which outlives the turn: a reader serves only some. */
function candidates(revision: LoggedRevision, selector: Selector): readonly LoggedEvent[] {
  if (!isLong(revision)) return revision.events;
  revision.scans = (revision.scans ?? 0) + 1;
  if (revision.scans <= SCANS_BEFORE_INDEX) return revision.events;
  revision.byKey ??= new EventsByKey(revision.events);
  return revision.byKey.of(rangeOf(selector));
}

function isLong({ events }: LoggedRevision): boolean {
  return events.length > watchLimits.scannedEventsMax;
}

/** A few watchers read the slice through; for more an index by key is worth its making. */
const SCANS_BEFORE_INDEX = 4;
