import { ProcessorPace, pause, turn } from "@kvorum/base";
import { limits } from "./limits.js";
import type { StoreState } from "./store-state.js";

interface Asked {
  readonly revision: number;
  readonly previousRevision: number;
  /** The store's own revision at the request. */
  readonly askedAt: number;
}

/**
 * How the compaction of one revision shares the event loop with requests.
 *
 * It works in short slices, since a request takes several turns and waits for a slice in each. In a
 * busy store each slice is followed by a pause several times as long. Timers there can be late by
 * the length of the pause itself. Requests have had that extra time, so the next slice is longer
 * and its pause shorter.
 *
 * The compaction speeds up as the store moves far past its revision, and eventually stops pausing.
 * Otherwise a busy store would grow without bound, since each compaction has to deal with what was
 * written during the previous one.
 */
export class CompactionPace {
  readonly #state: StoreState;
  readonly #job: Asked;
  readonly #processor: ProcessorPace;
  /** The bytes ever put from which on it no longer rests for a CPU limit. */
  readonly #restsUpToBytes: number;
  /** Records that were ever put, and those that no key's newest value needs, when it began. */
  readonly #putBefore: number;
  readonly #olderRecords: number;
  #isBusy = false;
  #operationsSeen: number;
  #seenMs: number;
  /** How far the last pause, or the last few, overran the intended length. */
  #lateMs = 0;

  constructor(state: StoreState, job: Asked) {
    this.#state = state;
    this.#job = job;
    this.#processor = new ProcessorPace(state.clock);
    const { totalPut, heldBytes } = state.records.sizes;
    const { bytes, storeShare } = limits.limitedCompaction;
    this.#restsUpToBytes = totalPut.bytes + Math.max(bytes, storeShare * heldBytes);
    this.#putBefore = totalPut.count;
    this.#olderRecords = state.records.sizes.heldCount - state.index.liveKeys;
    this.#operationsSeen = this.#operations();
    this.#seenMs = state.clock.nowMs();
  }

  /** Whether the compaction is so far behind that it no longer pauses. */
  get isHurried(): boolean {
    return this.#calm() <= 0;
  }

  /**
   * Repeats `step` until it answers true, in slices with pauses behind them.
   * @param afterSlice is told the milliseconds of each; what it throws ends the work
   */
  async repeat(step: () => boolean, afterSlice: (tookMs: number) => void): Promise<void> {
    const { clock } = this.#state;
    for (let isDone = false; !isDone; ) {
      const startMs = clock.nowMs();
      const endMs = startMs + this.#sliceMs();
      let steps = 0;
      do isDone = step();
      while (!isDone && ++steps < limits.compactionSliceSteps && clock.nowMs() < endMs);
      const tookMs = clock.nowMs() - startMs;
      afterSlice(tookMs);
      await this.pause(tookMs);
    }
  }

  /** Pauses after `workMs` of work in all threads; only for `shortestMs` if the store is idle. */
  async pause(workMs: number, { shortestMs = 0 } = {}): Promise<void> {
    this.#look();
    const calm = this.#calm();
    const pauseMs = this.#isBusy ? workMs * limits.compactionPauseFactor * calm : 0;
    await this.#wait(calm > 0 ? Math.max(shortestMs, pauseMs) : 0);
    await this.keepWithinLimit(workMs);
  }

  /** Under a CPU limit, rests after `workMs` of work in all threads; less as it falls behind. */
  async keepWithinLimit(workMs: number): Promise<void> {
    if (this.#state.records.sizes.totalPut.bytes > this.#restsUpToBytes) return;
    const restMs = this.#processor.restMs(workMs * this.#calm());
    if (restMs > 0) await pause(this.#state.clock, restMs);
  }

  /** Lets others work once; that counts towards the next pause. */
  turn(): Promise<void> {
    return this.#wait(0);
  }

  async #wait(wantedMs: number): Promise<void> {
    const { clock } = this.#state;
    const delayMs = Math.max(0, wantedMs - this.#lateMs);
    const startMs = clock.nowMs();
    if (delayMs === 0) await turn(clock);
    else await pause(clock, delayMs);
    const lateMs = this.#lateMs + clock.nowMs() - startMs - wantedMs;
    this.#lateMs = Math.max(0, Math.min(limits.compactionLateMsMax, lateMs));
  }

  /** One slice is too short to tell whether the store is busy. */
  #look(): void {
    const operations = this.#operations();
    const nowMs = this.#state.clock.nowMs();
    const isBusy = operations - this.#operationsSeen > limits.compactionIdleOperations;
    if (isBusy || nowMs - this.#seenMs >= limits.compactionIdleMs) {
      this.#isBusy = isBusy;
      this.#operationsSeen = operations;
      this.#seenMs = nowMs;
    }
    if (!this.#isBusy) this.#lateMs = 0;
  }

  #sliceMs(): number {
    const calm = this.#calm();
    if (calm <= 0) return Number.POSITIVE_INFINITY;
    return Math.max(limits.compactionSliceMs, this.#lateMs / (limits.compactionPauseFactor * calm));
  }

  #operations(): number {
    const { puts, deletes, ranges, txns } = this.#state.counters;
    return puts + deletes + ranges + txns;
  }

  /** 1 while the compaction has time; 0 or less when it has none. */
  #calm(): number {
    const { currentRevision, records } = this.#state;
    const { revision, previousRevision, askedAt } = this.#job;
    const patience = this.#patienceFor(revision - previousRevision);
    // The revision may be an hour old when requested; that does not make the compaction late.
    const from = Math.max(revision, askedAt - patience);
    const byRevisions = (currentRevision - from) / patience;
    // A transaction puts many records in one revision.
    const put = records.sizes.totalPut.count - this.#putBefore;
    return Math.min(1, 2 - Math.max(byRevisions, put / this.#patienceFor(this.#olderRecords)));
  }

  /** How many revisions or records may come while a history of so many is compacted calmly. */
  #patienceFor(history: number): number {
    const ofSize = history * limits.compactionPatienceShare;
    return Math.max(limits.compactionPatienceMin, this.#state.index.liveKeys, ofSize);
  }
}
