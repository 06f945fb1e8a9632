import { type MainRevision, rethrowInvariant } from "@kvorum/base";
import { watchLimits } from "../limits.ts";
import { rangeOf } from "../selector.ts";
import type { WatchCore } from "../watch-core.ts";
import type { HubStream, Selector, Watcher } from "../watcher.ts";
import { CatchUpPace } from "./catch-up-pace.ts";
import type { LogSlice } from "./event-log.ts";
import { SliceCache } from "./slice-cache.ts";
import { SliceReader } from "./slice-reader.ts";

/**
 * Brings lagging watchers to the present, in turns of at most `watchersPerRoundMax` watchers:
 * ```
 * choose watchers of streams that take events, in rotation; end those that compaction overtook
 *   -> those that the log reaches back to: served from it, synced in the same turn
 *   -> those whose keys have few of the changes: served from the index, selector by selector
 *   -> the others: one read of all keys' events; each watcher within it gets its part;
 *      where the read meets the log, the log completes it
 * ```
 * A read is kept for later turns, so thousands of watchers at the same revision share it. Reads
 * start alternately at the watcher furthest behind, picking up the others on the way, and at the
 * watcher least behind, which would otherwise have to wait for that. The log keeps what is written
 * during a read: without it, a watcher would never quite catch up while writes go on.
 */
export class CatchUp {
  readonly #core: WatchCore;
  readonly #onError: (error: unknown) => void;
  /** Writable streams that may have lagging watchers, in round-robin order. */
  readonly #ready = new Set<HubStream>();
  #isRunning = false;
  #isClosed = false;
  readonly #slices: SliceCache;
  /** A separate cache, so that indexed reads don't evict the others. */
  readonly #indexedSlices: SliceCache;
  readonly #pace: CatchUpPace;
  #isTurnOfNearest = false;
  /** Changes when the store's content is replaced, which invalidates earlier reads. */
  #epoch = 0;

  constructor(core: WatchCore, onError: (error: unknown) => void) {
    this.#core = core;
    this.#onError = onError;
    this.#pace = new CatchUpPace(core);
    this.#slices = new SliceCache(core.clock);
    this.#indexedSlices = new SliceCache(core.clock);
  }

  /** `stream` has lagging watchers and takes events. */
  add(stream: HubStream): void {
    this.#ready.add(stream);
    if (this.#isRunning) return;
    this.#isRunning = true;
    this.#core.clock.soon(this.#turn);
  }

  /** The store's content was replaced. */
  reset(): void {
    this.#epoch++;
    this.#forgetSlices();
  }

  close(): void {
    this.#isClosed = true;
    this.#ready.clear();
    this.#forgetSlices();
  }

  #forgetSlices(): void {
    this.#slices.clear();
    this.#indexedSlices.clear();
  }

  readonly #turn = (): void => {
    if (this.#isClosed) return;
    const chosen = this.#choose();
    this.#isTurnOfNearest = !this.#isTurnOfNearest;
    const scanning = this.#serveFromIndex(this.#serveFromLog(chosen));
    if (scanning.length === 0) {
      if (this.#core.counters.slowWatchers === 0) {
        this.#core.log.forgetBytes();
        this.#indexedSlices.clear();
        // Clients that reconnect arrive one by one, and the next may want the same read.
        this.#slices.keepFew();
      }
      this.#isRunning = this.#ready.size > 0;
      if (this.#isRunning) this.#core.clock.soon(this.#turn);
      return;
    }
    const from = this.#revisionToRead(scanning);
    const slice = this.#slices.find(from, this.#core.source);
    if (slice !== undefined) {
      this.#serveFromSlice(chosen, slice, from);
      this.#pace.timeBudget.soon(this.#turn);
      return;
    }
    this.#dropPassedSlices();
    void this.#readPastEvents(from, chosen);
  };

  /**
   * Drops reads that the watchers have passed; if kept longer, only a full collection would free
   * them. With many lagging watchers all reads are kept, since more may be about to arrive.
   */
  #dropPassedSlices(): void {
    const { streams, counters, source } = this.#core;
    if (counters.slowWatchers > watchLimits.pacedWatchersMax) return;
    const positions: MainRevision[] = [];
    for (const { lagging } of streams) for (const { next } of lagging) positions.push(next);
    this.#slices.keepAwaited(positions, source.currentRevision);
  }

  /** Watchers to serve in this turn; streams that need no service are taken off the list. */
  #choose(): Watcher[] {
    const chosen: Watcher[] = [];
    const { compactRevision } = this.#core.source;
    for (const stream of [...this.#ready]) {
      if (chosen.length >= watchLimits.watchersPerRoundMax) break;
      stream.flush();
      this.#ready.delete(stream);
      for (const watcher of stream.lagging) {
        if (!stream.canCatchUp || chosen.length >= watchLimits.watchersPerRoundMax) break;
        if (watcher.next < compactRevision) stream.compact(watcher, compactRevision);
        else chosen.push(watcher);
      }
      if (stream.canCatchUp) this.#ready.add(stream);
    }
    return chosen;
  }

  /** @returns the watchers that the log doesn't reach back to */
  #serveFromLog(chosen: readonly Watcher[]): readonly Watcher[] {
    if (chosen.length === 0) return chosen;
    const { log, source } = this.#core;
    const from = chosen.reduce((least, { next }) => Math.min(least, next), chosen[0]!.next);
    const whole = log.since(from, source);
    if (whole !== undefined) {
      this.#serve(chosen, whole);
      return [];
    }
    const reached: Watcher[] = [];
    let reachedFrom = source.currentRevision;
    const behind: Watcher[] = [];
    for (const watcher of chosen) {
      if (log.reaches(watcher.next)) {
        reached.push(watcher);
        reachedFrom = Math.min(reachedFrom, watcher.next);
      } else {
        behind.push(watcher);
      }
    }
    const slice = log.since(reachedFrom, source);
    if (slice !== undefined) this.#serve(reached, slice);
    return behind;
  }

  /**
   * @returns the watchers that need a read of all keys' events; some others may have to wait for a
   * turn
   */
  #serveFromIndex(behind: readonly Watcher[]): readonly Watcher[] {
    const { clock, source } = this.#core;
    const endMs = clock.nowMs() + watchLimits.indexedTurnMs;
    for (const [selector, watchers] of bySelector(
      behind.filter((watcher) => !isScanning(watcher)),
    )) {
      const from = this.#revisionToRead(watchers);
      const slice = this.#readIndexed(selector, from);
      if (slice !== undefined) {
        this.#serve(watchers, slice);
        // A read that nobody needs any more is dropped now, while a minor collection can free it.
        const hasPassed = ({ state, next }: Watcher) => state !== "lagging" || next >= slice.next;
        const isPassed = watchers.length === selector.watchers && watchers.every(hasPassed);
        if (isPassed) this.#indexedSlices.drop(slice);
      } else {
        // The index refuses only the compacted revision itself, not the later ones.
        const isCompacted = from === source.compactRevision;
        const scansUntil = from + (isCompacted ? 1 : watchLimits.scannedRevisionsMin);
        for (const watcher of watchers) if (watcher.next >= from) watcher.scansUntil = scansUntil;
      }
      if (clock.nowMs() >= endMs) break;
    }
    return behind.filter(isScanning);
  }

  #readIndexed(selector: Selector, from: MainRevision): LogSlice | undefined {
    const { source } = this.#core;
    const kept = this.#indexedSlices.find(from, source, selector);
    if (kept !== undefined) return kept;
    try {
      const read = source.pastEventsOf(rangeOf(selector), from);
      return read && this.#indexedSlices.add({ ...read, from }, selector);
    } catch (error) {
      rethrowInvariant(error);
      this.#onError(error);
      return undefined;
    }
  }

  #revisionToRead(watchers: readonly Watcher[]): MainRevision {
    const positions = watchers.map(({ next }) => next);
    return this.#isTurnOfNearest ? Math.max(...positions) : Math.min(...positions);
  }

  async #readPastEvents(from: MainRevision, chosen: readonly Watcher[]): Promise<void> {
    const epoch = this.#epoch;
    const { source } = this.#core;
    let read: Awaited<ReturnType<typeof source.pastEvents>>;
    try {
      read = await source.pastEvents(from, watchLimits.revisionsPerBatchMax);
    } catch (error) {
      this.#onError(error);
      this.#retry();
      return;
    }
    if (this.#isClosed) return;
    if (epoch === this.#epoch) {
      if (read.next <= from) {
        this.#retry();
        return;
      }
      this.#serveFromSlice(chosen, this.#slices.add({ ...read, from }), from);
    }
    this.#pace.timeBudget.soon(this.#turn);
  }

  #serveFromSlice(chosen: readonly Watcher[], slice: LogSlice, from: MainRevision): void {
    this.#pace.take(this.#completed(slice), from, (part) => this.#serve(chosen, part));
  }

  #retry(): void {
    this.#core.clock.after(watchLimits.resyncPeriodMs, this.#turn);
  }

  /** Extends the slice with the later revisions in the log, if there is no gap between them. */
  #completed(slice: LogSlice): LogSlice {
    const { log, source } = this.#core;
    const recent = log.since(slice.next, source);
    if (recent === undefined || recent.revisions.length === 0) return slice;
    const revisions = [...slice.revisions, ...recent.revisions];
    return { from: slice.from, next: recent.next, revisions };
  }

  #serve(watchers: readonly Watcher[], slice: LogSlice): void {
    const { source, header, counters } = this.#core;
    const areFew = counters.slowWatchers <= watchLimits.pacedWatchersMax;
    const reader = new SliceReader(slice, source, header);
    const streams = new Set<HubStream>();
    let previous: HubStream | undefined;
    for (const watcher of watchers) {
      const { stream } = watcher;
      // One stream's output may congest, or even close, the connection of the next.
      if (stream !== previous) previous?.flush();
      previous = stream;
      while (this.#advance(watcher, reader)) {
        streams.add(stream);
        // Writes would outrun one response per turn, but many long responses would delay writes.
        if (!stream.isCongested && !areFew) break;
        stream.flush();
      }
    }
    for (const stream of streams) {
      stream.flush();
      if (this.#ready.delete(stream)) this.#ready.add(stream);
    }
  }

  /** @returns whether the watcher got a part of the reader's slice */
  #advance(watcher: Watcher, reader: SliceReader): boolean {
    const { stream, kind, next } = watcher;
    const isWithin = reader.slice.from <= next && next < reader.slice.next;
    if (watcher.state !== "lagging" || !isWithin || !stream.canCatchUp) return false;
    if (next < this.#core.source.compactRevision) return false;
    const portion = reader.portion(kind, next, stream.isCongested);
    if (portion !== undefined) stream.advance(watcher, portion.batch, portion.next);
    return portion !== undefined;
  }
}

function isScanning({ next, scansUntil }: Watcher): boolean {
  return next < scansUntil;
}

function bySelector(watchers: readonly Watcher[]): Map<Selector, Watcher[]> {
  const groups = new Map<Selector, Watcher[]>();
  for (const watcher of watchers) {
    const group = groups.get(watcher.kind.selector);
    if (group === undefined) groups.set(watcher.kind.selector, [watcher]);
    else group.push(watcher);
  }
  return groups;
}
