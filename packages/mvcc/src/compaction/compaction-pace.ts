import { Pacer, turn } from "@kvorum/base";
import { limits } from "../limits.ts";
import type { StoreState } from "../store-state.ts";

interface Asked {
  readonly revision: number;
  readonly previousRevision: number;
  /** The store's current revision when the compaction was requested. */
  readonly askedAt: number;
}

/**
 * Paces one compaction, so that it shares the event loop with requests.
 *
 * The compaction works in short time slices, since a request takes several turns and waits for a
 * slice in each. In a busy store each slice is followed by a pause several times as long. Timers
 * can then be late by as much as the pause itself. Requests have had that extra time, so the next
 * slice is longer and its pause shorter.
 *
 * The compaction speeds up as the store moves far past its revision, and eventually stops pausing.
 * Otherwise a busy store would grow without bound, since each compaction has to deal with what was
 * written during the previous one.
 */
export class CompactionPace {
  readonly #state: StoreState;
  readonly #job: Asked;
  readonly #pacer: Pacer;
  /** Once the total bytes put exceed this, the compaction ignores the CPU limit. */
  readonly #throttledUpToBytes: number;
  /** Counts at the start: all records ever put, and those that hold no key's newest value. */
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
    this.#pacer = new Pacer("compaction", state.clock);
    const { totalPut, heldBytes } = state.records.sizes;
    const { bytes, storeShare } = limits.limitedCompaction;
    this.#throttledUpToBytes = totalPut.bytes + Math.max(bytes, storeShare * heldBytes);
    this.#putBefore = totalPut.count;
    this.#olderRecords = state.records.sizes.heldCount - state.index.liveKeys;
    this.#operationsSeen = this.#operations();
    this.#seenMs = state.clock.nowMs();
  }

  /** Whether the compaction is so far behind that it no longer pauses. */
  get skipsPauses(): boolean {
    return this.#slack() <= 0;
  }

  /**
   * Repeats `step` until it returns true, pausing after each time slice.
   * @param afterSlice gets each slice's duration; throwing aborts the work
   */
  async repeat(step: () => boolean, afterSlice: (tookMs: number) => void): Promise<void> {
    const { clock } = this.#state;
    for (let isDone = false; !isDone;) {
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
    this.#sampleLoad();
    const slack = this.#slack();
    const pauseMs = this.#isBusy ? workMs * limits.compactionPauseFactor * slack : 0;
    await this.#wait(slack > 0 ? Math.max(shortestMs, pauseMs) : 0);
    await this.keepWithinLimit(workMs);
  }

  /** Throttles to the CPU limit after `workMs` of work in all threads; less so when behind. */
  async keepWithinLimit(workMs: number): Promise<void> {
    if (this.#state.records.sizes.totalPut.bytes > this.#throttledUpToBytes) return;
    const sleepMs = this.#pacer.cpuSleepMs(workMs * this.#slack());
    if (sleepMs > 0) await this.#pacer.sleep(sleepMs);
  }

  /** Yields to the event loop once. The time this takes counts towards the next pause. */
  turn(): Promise<void> {
    return this.#wait(0);
  }

  async #wait(wantedMs: number): Promise<void> {
    const { clock } = this.#state;
    const delayMs = Math.max(0, wantedMs - this.#lateMs);
    const startMs = clock.nowMs();
    if (delayMs === 0) await turn(clock);
    else await this.#pacer.sleep(delayMs);
    const lateMs = this.#lateMs + clock.nowMs() - startMs - wantedMs;
    this.#lateMs = Math.max(0, Math.min(limits.compactionLateMsMax, lateMs));
  }

  /** Samples the load over a longer window: one slice is too short to tell if the store is busy. */
  #sampleLoad(): void {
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
    const slack = this.#slack();
    if (slack <= 0) return Number.POSITIVE_INFINITY;
    return Math.max(
      limits.compactionSliceMs,
      this.#lateMs / (limits.compactionPauseFactor * slack),
    );
  }

  #operations(): number {
    const { puts, deletes, ranges, txns } = this.#state.counters;
    return puts + deletes + ranges + txns;
  }

  /** 1 while the compaction is on schedule; 0 or less once it is urgent. */
  #slack(): number {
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

  /**
   * How many revisions or records may be written before a compaction of `count` of them has to
   * speed up.
   */
  #patienceFor(count: number): number {
    const ofSize = count * limits.compactionPatienceShare;
    return Math.max(limits.compactionPatienceMin, this.#state.index.liveKeys, ofSize);
  }
}
