import type { MainRevision } from "@kvorum/base";
import type { Checkpointer } from "./checkpoint/checkpointer.js";
import { hashCompaction } from "./compaction-hash.js";
import { DeadRevisions } from "./dead-revisions.js";
import { MvccError } from "./error.js";
import type { RevisionHash } from "./hasher.js";
import { limits } from "./limits.js";
import { FINISHED_COMPACT_KEY, SCHEDULED_COMPACT_KEY } from "./restore.js";
import { decodeMetaRevision, encodeRevisionKey } from "./revision-key.js";
import type { StoreState } from "./store-state.js";
import { pause, turn } from "./turn.js";

export interface Compaction {
  /** Rejects when the store is closed before, or when the engine fails. */
  readonly done: Promise<void>;
}

export interface CompactorOptions {
  /** Records deleted between two pauses. */
  readonly batchLimit: number;
  /** The shortest pause. */
  readonly sleepMs: number;
  /** Whether to hash what was stored up to the revision, for which all of it is read. */
  readonly isHashWanted: () => boolean;
  /** Notes what is deleted, for a start that doesn't read all records. */
  readonly checkpoints: Pick<Checkpointer, "compactionBegins"> | undefined;
  readonly onHash: (hash: RevisionHash) => void;
  readonly log: ((message: string, fields: Readonly<Record<string, unknown>>) => void) | undefined;
}

interface Job {
  revision: number;
  readonly previousRevision: number;
  /** Whether the compaction before this one had finished: only then is the hash comparable. */
  isPreviousDone: boolean;
}

/** A job that has not begun: a later compaction joins it. */
interface WaitingJob extends Compaction {
  readonly job: Job;
}

/**
 * Compactions, one after the other, in the background; those that are asked for while one goes on
 * are done together, as the last of them:
 *
 *   schedule  compactRevision moves, meta/scheduledCompactRev is written
 *   notes     the tombstones that will go are noted beside the last checkpoint of the index, if any
 *   flush     so that every record at or below the revision is in the engine
 *   hash      where it is wanted: the only step that costs what lives, not what dies
 *   index     forgets the revisions that only older reads could see, and says which
 *   records   these are deleted, in revision order, with pauses, and no faster than the engine commits
 *   finish    meta/finishedCompactRev in the commit of the last deletions or a later one
 *
 * A start that finds the last step missing has the deleted records neither in the engine nor in its
 * index, and begins again with the rest. A put that follows the tombstone of its key within the very
 * revision compacted at is kept; etcd loses it.
 */
export class Compactor {
  readonly #state: StoreState;
  readonly #options: CompactorOptions;
  #tail: Promise<void> = Promise.resolve();
  #waiting: WaitingJob | undefined;
  #unfinished = 0;
  #isStopped = false;
  #operationsSeen = 0;
  /** By how much longer than it should the last pause was, or several of them. */
  #lateMs = 0;

  constructor(state: StoreState, options: CompactorOptions) {
    this.#state = state;
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#unfinished > 0;
  }

  /** The revision was found to be above compactRevision and not above the current one. */
  schedule(revision: MainRevision): Compaction {
    const { records } = this.#state;
    const scheduled = decodeMetaRevision(records.get("meta", SCHEDULED_COMPACT_KEY));
    const finished = decodeMetaRevision(records.get("meta", FINISHED_COMPACT_KEY));
    const previousRevision = this.#state.compactRevision;
    this.#state.compactRevision = revision;
    records.put("meta", SCHEDULED_COMPACT_KEY, encodeRevisionKey(revision, 0));
    return this.#enqueue({
      revision,
      previousRevision,
      isPreviousDone: scheduled === finished,
    });
  }

  /** Takes up a compaction that a restart has interrupted. */
  resume(revision: MainRevision): void {
    this.#options.log?.("resume scheduled compaction", { "scheduled-compact-revision": revision });
    this.schedule(revision);
  }

  idle(): Promise<void> {
    return this.#tail;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#tail;
  }

  #enqueue(job: Job): Compaction {
    if (this.#waiting !== undefined) {
      this.#waiting.job.revision = job.revision;
      this.#waiting.job.isPreviousDone = false;
      return this.#waiting;
    }
    this.#unfinished++;
    const done = this.#tail.then(() => {
      this.#waiting = undefined;
      return this.#run(job);
    });
    this.#waiting = { job, done };
    // A failure is the caller's to see through `done`; the next one is tried all the same.
    this.#tail = done.then(
      () => {
        this.#unfinished--;
      },
      (error: unknown) => {
        this.#unfinished--;
        this.#options.log?.("Failed compaction", { error: String(error) });
      },
    );
    return this.#waiting;
  }

  async #run(job: Job): Promise<void> {
    const { records, pins, clock, counters, timings } = this.#state;
    const startMs = clock.nowMs();
    await this.#options.checkpoints?.compactionBegins(job.revision);
    await records.flush();
    await pins.released(job.revision);
    const hash = await this.#hash(job);
    const dead = await this.#compactIndex(job.revision);
    await this.#deleteRecords(job.revision, dead);
    records.put("meta", FINISHED_COMPACT_KEY, encodeRevisionKey(job.revision, 0));
    await records.flush();
    if (hash !== undefined) this.#options.onHash(hash);
    const tookMs = clock.nowMs() - startMs;
    counters.lastCompactionMs = clock.wallMs();
    timings?.compaction(tookMs);
    this.#options.log?.("finished scheduled compaction", {
      "compact-revision": job.revision,
      "took-ms": tookMs,
      "number-of-keys-compacted": dead.count,
      ...(hash === undefined ? {} : { hash: hash.hash }),
    });
  }

  /** Comparable with that of other members only if the compaction before had finished here. */
  async #hash(job: Job): Promise<RevisionHash | undefined> {
    if (!job.isPreviousDone || !this.#options.isHashWanted()) return undefined;
    const { revision, previousRevision } = job;
    const pause = (workMs: number): Promise<void> => {
      this.#checkRunning();
      const allMs = workMs * limits.compactionScanFactor;
      return this.#pause(allMs, { shortestMs: 0, revision });
    };
    const hash = await hashCompaction(this.#state, { revision, previousRevision, pause });
    return { hash, revision, compactRevision: previousRevision };
  }

  async #compactIndex(revision: number): Promise<DeadRevisions> {
    const { clock, index, timings } = this.#state;
    const dead = new DeadRevisions();
    const unitsMax = limits.indexCompactionUnits;
    const steps = index.compact({ at: revision, unitsMax, dead });
    for (let isDone = false; !isDone; ) {
      this.#checkRunning();
      const startMs = clock.nowMs();
      isDone = steps.next().done === true;
      if (isDone) this.#takeStrays(revision, dead);
      const tookMs = clock.nowMs() - startMs;
      timings?.indexCompactionPiece(tookMs);
      await this.#pause(tookMs, { shortestMs: 0, revision });
    }
    return dead;
  }

  #takeStrays(revision: number, dead: DeadRevisions): void {
    const { strays } = this.#state;
    if (strays.length === 0) return;
    this.#state.strays = strays.filter(({ main }) => main > revision);
    for (const { main, sub, isTombstone } of strays) {
      if (main <= revision) dead.add(main, sub, isTombstone);
    }
  }

  async #deleteRecords(revision: number, dead: DeadRevisions): Promise<void> {
    const { clock, timings, counters, records } = this.#state;
    const forget = (main: number, sub: number, isTombstone: boolean): void =>
      records.deleteRecord(main, sub, isTombstone);
    for (let isSorted = false; !isSorted; ) {
      const startMs = clock.nowMs();
      isSorted = dead.sortSome(limits.compactionSortStep);
      if (!isSorted) await this.#pause(clock.nowMs() - startMs, { shortestMs: 0, revision });
    }
    const { batchLimit, sleepMs: shortestMs } = this.#options;
    for (let from = 0; from < dead.count; ) {
      const end = Math.min(dead.count, from + batchLimit);
      let workMs = (end - from) * limits.compactionDeletionMs;
      while (from < end) {
        // Of a store that is not in memory each deletion waits for the disk, and writes behind it.
        if (this.#calm(revision) > 0) await records.roomForDeletions();
        this.#checkRunning();
        const startMs = clock.nowMs();
        const to = Math.min(end, from + limits.compactionStepRecords);
        dead.visit(from, to, forget);
        counters.compactedRecords += to - from;
        const sliceMs = clock.nowMs() - startMs;
        timings?.compactionSlice(sliceMs);
        workMs += sliceMs;
        from = to;
        if (from < end) await turn(clock);
      }
      await this.#pause(workMs, { shortestMs, revision });
    }
  }

  /**
   * After `workMs` of work at the compaction of `revision`. The shortest pause will do when nobody
   * uses the store meanwhile. A compaction hurries when many revisions have come since it was asked
   * for, and in the end pauses no more: else a busy store, whose next compaction finds what has come
   * during this one, would grow without end.
   *
   * In a busy event loop a timer is late by as much as the pause is long. So the next one is shorter:
   * others have had that time already.
   */
  async #pause(
    workMs: number,
    { shortestMs, revision }: { readonly shortestMs: number; readonly revision: number },
  ): Promise<void> {
    const { clock, counters } = this.#state;
    const operations = counters.puts + counters.deletes + counters.ranges + counters.txns;
    const isBusy = operations - this.#operationsSeen > limits.compactionIdleOperations;
    this.#operationsSeen = operations;
    const calm = this.#calm(revision);
    const isPatient = isBusy && calm > 0;
    const pauseMs = isPatient ? workMs * limits.compactionPauseFactor * calm : 0;
    const wantedMs = calm > 0 ? Math.max(shortestMs, pauseMs) : 0;
    const delayMs = Math.max(0, wantedMs - this.#lateMs);
    const startMs = clock.nowMs();
    if (delayMs === 0) await turn(clock);
    else await pause(clock, delayMs);
    const lateMs = this.#lateMs + clock.nowMs() - startMs - wantedMs;
    this.#lateMs = Math.max(0, Math.min(limits.compactionLateMsMax, lateMs));
  }

  /** 1 while the compaction of `revision` has time; 0 or less when it may wait for nobody. */
  #calm(revision: number): number {
    const { currentRevision, index } = this.#state;
    const patience = Math.max(limits.compactionPatienceMin, index.liveKeys);
    return Math.min(1, 2 - (currentRevision - revision) / patience);
  }

  #checkRunning(): void {
    if (this.#isStopped) {
      throw new MvccError("CLOSED", "the store was closed during a compaction");
    }
  }
}
