import { type MainRevision, TimeBudget } from "@kvorum/base";
import { kvBytesOf } from "../../events/packed-deletions.ts";
import { watchLimits } from "../limits.ts";
import type { WatchCore } from "../watch-core.ts";
import { type LogSlice, lowerBound } from "./event-log.ts";

/**
 * Keeps catch-up time slices short while few watchers lag and little is written. All watchers of a
 * turn stop at the same revision, so that they keep sharing reads and responses.
 */
export class CatchUpPace {
  readonly #ownBudget: TimeBudget;
  readonly #core: WatchCore;
  /** The store's revision in the last turn, and that turn's time per byte of past events. */
  #lastRevision: MainRevision = 0;
  #msPerByte = 0;

  constructor(core: WatchCore) {
    this.#core = core;
    this.#ownBudget = new TimeBudget(core.clock);
  }

  get timeBudget(): TimeBudget {
    return this.#core.source.timeBudget ?? this.#ownBudget;
  }

  /** Calls `serve` with the slice, cut where a watcher at `from` should stop in this turn. */
  take(slice: LogSlice, from: MainRevision, serve: (part: LogSlice) => void): void {
    const { clock, source, counters } = this.#core;
    // Old values are fetched from the disk in groups, which short turns would make small.
    if (counters.slowWatchers > watchLimits.pacedWatchersMax || source.isCold) {
      serve(slice);
      return;
    }
    const { part, bytes } = this.#cut(slice, from);
    const startMs = clock.nowMs();
    serve(part);
    this.timeBudget.notePiece(startMs);
    this.#lastRevision = source.currentRevision;
    this.#msPerByte = bytes === 0 ? 0 : (clock.nowMs() - startMs) / bytes;
  }

  #cut(slice: LogSlice, from: MainRevision): { readonly part: LogSlice; readonly bytes: number } {
    const { bytesMin, gainFactor } = watchLimits.shortTurn;
    const bytesMax = Math.max(bytesMin, this.timeBudget.ms / this.#msPerByte);
    const nextMin = from + gainFactor * (this.#core.source.currentRevision - this.#lastRevision);
    const { revisions } = slice;
    let bytes = 0;
    for (let i = lowerBound(revisions, 0, from); i < revisions.length; i++) {
      const { main, events } = revisions[i]!;
      if (bytes >= bytesMax && main >= nextMin)
        return { part: { from: slice.from, next: main, revisions: revisions.slice(0, i) }, bytes };
      for (const { event } of events) bytes += kvBytesOf(event);
    }
    return { part: slice, bytes };
  }
}
