import type { Clock, MainRevision } from "@kvorum/base";
import { eventCountOf, isPacked, type PackedDeletions } from "../events/packed-deletions.ts";
import type { KeyAt, RevisionEvents, StoreEvent, WatchSink, WatchSource } from "../types.ts";
import { CatchUp } from "./catch-up/catch-up.ts";
import { EventLog, LoggedEvent } from "./catch-up/event-log.ts";
import { Batch } from "./delivery/batch.ts";
import { EncodedEvents, encodeEvents } from "./delivery/encoded-events.ts";
import { encodeHead } from "./delivery/wire.ts";
import { FutureWatchers } from "./future-watchers.ts";
import { watchLimits } from "./limits.ts";
import type { WatchCounters } from "./output.ts";
import { selects } from "./selector.ts";
import { SelectorIndex } from "./selector-index.ts";
import type { WatchCore } from "./watch-core.ts";
import { WatchStream, type WatchStreamOptions } from "./watch-stream.ts";
import type { HubStream, ResponseKind, Selector } from "./watcher.ts";

export interface WatchHubOptions {
  readonly source: WatchSource;
  readonly clock: Clock;
  /** An encoded ResponseHeader of this member; revision 0 is left out, as proto3 does. */
  readonly header: (revision: MainRevision) => Uint8Array;
  /** A read of past events failed; it is tried again. */
  readonly onError?: (error: unknown) => void;
}

/** What `prepare` has done for a revision. Its matches wait in the selectors. */
interface Prepared {
  readonly events: readonly StoreEvent[];
  /** The count of created watchers when it began. Later ones may lack matches. */
  readonly createdWatchers: number;
  /** Each was made of `matches` events of its selector. */
  readonly responses: Map<
    ResponseKind,
    { readonly matches: number; readonly encoded: EncodedEvents }
  >;
}

/**
 * Delivers every change of the store to the watchers that asked for it. Step 10 of the write path;
 * the counterpart of etcd's watchableStore.
 *
 * `notify` finds the selectors of each changed key, encodes each response once, and queues a
 * reference in each affected stream. The bytes go out in the next turn, together with those of
 * other revisions applied meanwhile.
 */
export class WatchHub implements WatchSink {
  readonly #source: WatchSource;
  readonly #clock: Clock;
  readonly #header: (revision: MainRevision) => Uint8Array;
  readonly #core: WatchCore;
  readonly #catchUp: CatchUp;
  readonly #index = new SelectorIndex();
  readonly #log = new EventLog();
  readonly #future = new FutureWatchers();
  readonly #streams = new Set<HubStream>();
  readonly #counters: WatchCounters = {
    streams: 0,
    watchers: 0,
    slowWatchers: 0,
    eventsSent: 0,
    bytesSent: 0,
    pendingEvents: 0,
    pendingBytes: 0,
  };
  readonly #dirty = new DirtyStreams();
  #willFlush = false;
  readonly #overfull: HubStream[] = [];
  /** Scratch of a dispatch. */
  readonly #found: Selector[] = [];
  readonly #touched: Selector[] = [];
  #prepared: Prepared | undefined;
  /** The latest revision that synced watchers have been sent or have queued. */
  #revision: MainRevision = 0;
  #createdWatchers = 0;

  constructor(options: WatchHubOptions) {
    const { source, clock, header, onError = () => {} } = options;
    this.#source = source;
    this.#clock = clock;
    this.#header = header;
    this.#core = {
      source,
      clock,
      header,
      counters: this.#counters,
      index: this.#index,
      log: this.#log,
      future: this.#future,
      streams: this.#streams,
      bursts: new Set(),
      chunk: Buffer.allocUnsafeSlow(watchLimits.chunkBytes),
      onCreate: () => this.#noteWatcher(),
      flushSoon: (stream) => this.#flushSoon(stream),
      catchUpSoon: (stream) => this.#catchUp.add(stream),
      onOverfull: (stream) => this.#overfull.push(stream),
    };
    this.#catchUp = new CatchUp(this.#core, onError);
  }

  get counters(): Readonly<WatchCounters> {
    return this.#counters;
  }

  openStream(options: WatchStreamOptions): WatchStream {
    const stream = new WatchStream(this.#core, options);
    this.#streams.add(stream);
    this.#counters.streams++;
    return stream;
  }

  get isWatched(): boolean {
    return this.#counters.watchers > 0;
  }

  get createdWatchers(): number {
    return this.#createdWatchers;
  }

  wants(key: string): boolean {
    this.#found.length = 0;
    this.#index.match(key, this.#found);
    return this.#found.length > 0;
  }

  passed(main: MainRevision): void {
    this.#revision = main;
    this.#log.clear();
    if (this.#prepared !== undefined) this.#forgetDispatch();
  }

  *prepare({ events }: RevisionEvents, stepEvents: number): Generator<void, void, void> {
    this.#forgetDispatch();
    const responses: Prepared["responses"] = new Map();
    this.#prepared = { events, createdWatchers: this.#createdWatchers, responses };
    for (const { slice } of slicesOf(events, stepEvents, eventCountOf)) {
      this.#match(slice);
      yield;
    }
    let bytesWithPrevious = 0;
    for (const { kinds, matched } of this.#touched) {
      for (const kind of kinds) {
        const isPostponed = kind.prevKv && bytesWithPrevious >= watchLimits.turnEventBytesMax;
        if (kind.cohorts.length === 0 || isPostponed) continue;
        const encoded = new EncodedEvents();
        const countOf = ({ event }: LoggedEvent) => eventCountOf(event);
        for (const { slice, count } of slicesOf(matched, stepEvents, countOf)) {
          encodeEvents(kind, slice, this.#source, encoded);
          const isLong = Math.max(count, matched.length) > watchLimits.fetchedEventsMax;
          if (isLong || responses.size % stepEvents === 0) yield;
        }
        if (kind.prevKv) bytesWithPrevious += encoded.bytes;
        responses.set(kind, { matches: matched.length, encoded });
      }
    }
  }

  /** Synchronous; sends nothing itself. */
  notify(events: RevisionEvents): void {
    if (!this.isWatched) {
      this.passed(events.main);
      return;
    }
    this.#revision = events.main;
    if (hasBacklog(this.#counters)) this.#log.keepLong();
    if (events.isPartial) this.#log.clear();
    else this.#log.append(events);
    for (const watcher of this.#future.takeDue(events.main)) watcher.stream.join(watcher);
    if (this.#prepared?.events !== events.events) this.#prepared = undefined;
    if (this.#prepared?.createdWatchers !== this.#createdWatchers) {
      this.#forgetMatches();
      this.#match(events.events);
    }
    if (this.#touched.length > 0) this.#dispatch(events);
    this.#forgetDispatch();
    while (this.#overfull.length > 0) this.#overfull.pop()!.settle();
  }

  /**
   * Prefetches the old values of keys that are about to change, for watchers that want prev_kv.
   * `keys` is iterated only if the store is watched and cold.
   * @param keys one character a byte
   * @throws as `WatchSource.readAhead`, and what `keys` throws
   */
  readAhead(keys: Iterable<string>): void {
    if (!this.isWatched || !this.#source.isCold) return;
    const main = this.#source.currentRevision;
    const wanted: KeyAt[] = [];
    for (const key of keys) {
      this.#found.length = 0;
      this.#index.match(key, this.#found);
      if (!this.#found.some(wantsPrevious)) continue;
      if (wanted.push({ key, main }) === watchLimits.keysAheadMax) break;
    }
    if (wanted.length > 0) this.#source.readAhead(wanted);
  }

  /** Makes every watcher catch up from past events, after the last revision it was notified of. */
  reset(): void {
    const next = this.#revision + 1;
    this.#revision = this.#source.currentRevision;
    this.#log.clear();
    this.#catchUp.reset();
    const due = this.#future.takeDue(this.#revision);
    for (const watcher of due) watcher.stream.place(watcher);
    for (const stream of this.#streams) stream.desync(next);
  }

  /** Ends every stream without a response. */
  close(): void {
    for (const stream of [...this.#streams]) stream.close();
    this.#catchUp.close();
  }

  /** Collects, at each selector concerned, the events of the revision that it selects. */
  #match(events: readonly StoreEvent[]): void {
    for (const event of events) {
      if (isPacked(event)) {
        this.#matchPacked(event);
        continue;
      }
      this.#found.length = 0;
      this.#index.match(event.key, this.#found);
      if (this.#found.length === 0) continue;
      const logged = new LoggedEvent(event);
      for (const selector of this.#found) {
        if (selector.matched.length === 0) this.#touched.push(selector);
        selector.matched.push(logged);
      }
    }
  }

  /** A selector that selects all of the deletions keeps them packed. */
  #matchPacked(packed: PackedDeletions): void {
    const found: Selector[] = [];
    this.#index.match(packed.key, found);
    this.#match(packed.unpack());
    const logged = new LoggedEvent(packed);
    for (const selector of found) {
      if (!selects(selector, packed.greatestKey)) continue;
      selector.matched.splice(-packed.count, packed.count, logged);
    }
  }

  /**
   * A long revision reads one turn's worth of old values. Watchers that want more must catch up.
   */
  #dispatch({ main, events }: RevisionEvents): void {
    const isLong = events.length > watchLimits.fetchedEventsMax;
    let bytesWithPrevious = 0;
    let head: Uint8Array | undefined;
    for (const selector of this.#touched) {
      for (const kind of selector.kinds) {
        if (kind.cohorts.length === 0) continue;
        if (isLong && kind.prevKv && bytesWithPrevious >= watchLimits.turnEventBytesMax) {
          for (const cohort of [...kind.cohorts]) cohort.stream.postpone(cohort, main);
          continue;
        }
        const encoded = this.#encode(kind);
        if (kind.prevKv) bytesWithPrevious += encoded.bytes;
        if (encoded.events.length === 0) continue;
        head ??= encodeHead(this.#header(main));
        const batch = new Batch({ from: main, next: main + 1, head, encoded });
        for (const cohort of kind.cohorts) cohort.stream.deliver(cohort, batch);
      }
    }
  }

  /** A prepared response lacks events if its selector was added while they were matched. */
  #encode(kind: ResponseKind): EncodedEvents {
    const { matched } = kind.selector;
    const prepared = this.#prepared?.responses.get(kind);
    if (prepared?.matches === matched.length) return prepared.encoded;
    return encodeEvents(kind, matched, this.#source);
  }

  #forgetMatches(): void {
    if (this.#touched.length === 0) return;
    for (const { matched } of this.#touched) matched.length = 0;
    this.#touched.length = 0;
  }

  #forgetDispatch(): void {
    this.#prepared = undefined;
    this.#forgetMatches();
  }

  /** The store was loaded, or went on while nobody watched: a new watcher starts from there. */
  #noteWatcher(): void {
    this.#createdWatchers++;
    this.#revision = Math.max(this.#revision, this.#source.currentRevision);
  }

  #flushSoon(stream: HubStream): void {
    this.#dirty.add(stream);
    if (this.#willFlush) return;
    this.#willFlush = true;
    this.#clock.soon(this.#flushDirty);
  }

  /** Flushes up to one turn's byte budget. The remaining streams go first in the next turn. */
  readonly #flushDirty = (): void => {
    const counters = this.#counters;
    const bytesMax = counters.bytesSent + watchLimits.turnBytesMax;
    do this.#dirty.take()?.flush();
    while (!this.#dirty.isEmpty && counters.bytesSent < bytesMax);
    this.#willFlush = !this.#dirty.isEmpty;
    if (this.#willFlush) this.#clock.soon(this.#flushDirty);
  };
}

/** Splits a list into slices that stand for about `countMax` events each. */
function* slicesOf<Item>(
  items: readonly Item[],
  countMax: number,
  countOf: (item: Item) => number,
) {
  for (let from = 0, to = 0; from < items.length; from = to) {
    let count = 0;
    while (to < items.length && count < countMax) count += countOf(items[to++]!);
    yield { slice: items.slice(from, to), count };
  }
}

function hasBacklog({ pendingEvents, pendingBytes }: WatchCounters): boolean {
  return pendingEvents > watchLimits.backlog.events || pendingBytes > watchLimits.backlog.bytes;
}

function wantsPrevious({ kinds }: Selector): boolean {
  return kinds.some(({ prevKv, cohorts }) => prevKv && cohorts.length > 0);
}

/**
 * The streams with pending output, first come, first served. Streams of one group are served
 * together: their output leaves in one write, which costs less than several small ones.
 */
class DirtyStreams {
  readonly #groups = new Map<object, HubStream[]>();
  /** Round-robin cursor. Reused, since a new Map iterator would rescan deleted entries. */
  #order: Iterator<[object, HubStream[]]> | undefined;
  /** The group being served. */
  #serving: HubStream[] = [];
  #next = 0;

  get isEmpty(): boolean {
    return this.#next === this.#serving.length && this.#groups.size === 0;
  }

  /** A no-op for a queued stream. A stream of the group being served waits for its next round. */
  add(stream: HubStream): void {
    if (stream.isDirty) return;
    stream.isDirty = true;
    const group = this.#groups.get(stream.group);
    if (group === undefined) this.#groups.set(stream.group, [stream]);
    else group.push(stream);
  }

  take(): HubStream | undefined {
    if (this.#next === this.#serving.length) {
      if (this.#groups.size === 0) return undefined;
      this.#order ??= this.#groups.entries();
      const [key, streams] = this.#order.next().value as [object, HubStream[]];
      this.#groups.delete(key);
      if (this.#groups.size === 0) this.#order = undefined;
      this.#serving = streams;
      this.#next = 0;
    }
    const stream = this.#serving[this.#next++]!;
    stream.isDirty = false;
    return stream;
  }
}
