import { type MainRevision, progressLines } from "@kvorum/base";
import { MvccError } from "../error.ts";
import { limits } from "../limits.ts";
import { decodeMetaRevision, encodeRevisionKey } from "../record/revision-key.ts";
import type { Checkpointer } from "../recovery/checkpoint/checkpointer.ts";
import { FINISHED_COMPACT_KEY, SCHEDULED_COMPACT_KEY } from "../recovery/restore.ts";
import type { StoreState } from "../store-state.ts";
import { hashCompaction } from "./compaction-hash.ts";
import { CompactionPace } from "./compaction-pace.ts";
import type { RevisionHash } from "./hasher.ts";
import { RevisionSet } from "./revision-set.ts";

export interface Compaction {
  /** Rejects if the store closes first, or the engine fails. */
  readonly done: Promise<void>;
}

export interface CompactorOptions {
  /** Records deleted between two pauses. */
  readonly batchLimit: number;
  /** The shortest pause. */
  readonly sleepMs: number;
  /** Whether to hash the store up to the revision, which reads all of it. */
  readonly isHashWanted: boolean;
  /** Logs deleted tombstones, so that a start from a checkpoint needn't read all records. */
  readonly checkpoints: Pick<Checkpointer, "compactionBegins" | "noteCompactions"> | undefined;
  readonly onHash: (hash: RevisionHash) => void;
  readonly onScanError?: ((error: unknown) => void) | undefined;
  readonly log: ((message: string, fields: Readonly<Record<string, unknown>>) => void) | undefined;
}

interface Job {
  revision: number;
  /** The store's own revision when this one was asked for. */
  askedAt: number;
  readonly previousRevision: number;
  /** Whether the compaction before this one had finished: only then is the hash comparable. */
  isPreviousDone: boolean;
}

/** A job that has not begun: a later compaction joins it. */
interface WaitingJob extends Compaction {
  readonly job: Job;
}

/**
 * Runs compactions in the background, one at a time. Those requested while one is running are
 * merged into a single compaction at the last revision requested:
 *
 *   schedule  compactRevision moves, meta/scheduledCompactRev is written
 *   notes     tombstones to be deleted are logged beside the last index checkpoint, if any,
 *             also while the compaction waits; a new checkpoint that is overdue is written
 *   flush     so that every record at or below the revision is in the engine
 *   hash      where it is wanted: the only step that costs what lives, not what dies
 *   index     forgets the revisions that only older reads could see, and says which
 *   records   these are deleted in revision order, throttled to the engine's commit rate
 *   finish    meta/finishedCompactRev in the commit of the last deletions or a later one
 *
 * If the store restarts before the last step, the records already deleted are in neither the engine
 * nor the index, and the compaction starts over with the rest. If a key is deleted and put again
 * within the compact revision itself, the put is kept; etcd loses it.
 */
export class Compactor {
  readonly #state: StoreState;
  readonly #options: CompactorOptions;
  #tail: Promise<unknown> = Promise.resolve();
  #waiting: WaitingJob | undefined;
  #unfinished = 0;
  #isStopped = false;

  constructor(state: StoreState, options: CompactorOptions) {
    this.#state = state;
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#unfinished > 0;
  }

  /** The caller has checked that `revision` is above compactRevision and not in the future. */
  schedule(revision: MainRevision): Compaction {
    const { records } = this.#state;
    const scheduled = decodeMetaRevision(records.get("meta", SCHEDULED_COMPACT_KEY));
    const finished = decodeMetaRevision(records.get("meta", FINISHED_COMPACT_KEY));
    const previousRevision = this.#state.compactRevision;
    this.#state.compactRevision = revision;
    records.put("meta", SCHEDULED_COMPACT_KEY, encodeRevisionKey(revision, 0));
    // The compaction awaits this when it begins, and sees any failure then.
    void this.#options.checkpoints?.noteCompactions();
    return this.#enqueue({
      revision,
      askedAt: this.#state.currentRevision,
      previousRevision,
      isPreviousDone: scheduled === finished,
    });
  }

  /** Resumes a compaction that a restart interrupted. */
  resume(revision: MainRevision): void {
    this.#options.log?.("resume scheduled compaction", { "scheduled-compact-revision": revision });
    this.schedule(revision);
  }

  /** @returns the error of the last compaction; undefined if it succeeded */
  idle(): Promise<unknown> {
    return this.#tail;
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#tail;
  }

  #enqueue(job: Job): Compaction {
    if (this.#waiting !== undefined) {
      this.#waiting.job.revision = job.revision;
      this.#waiting.job.askedAt = job.askedAt;
      this.#waiting.job.isPreviousDone = false;
      return this.#waiting;
    }
    this.#unfinished++;
    const done = this.#tail.then(() => {
      this.#waiting = undefined;
      return this.#run(job);
    });
    this.#waiting = { job, done };
    // The caller sees a failure through `done`. The next compaction runs regardless.
    this.#tail = done.then(
      () => {
        this.#unfinished--;
      },
      (error: unknown) => {
        this.#unfinished--;
        const fields = this.#isStopped ? { reason: String(error) } : { error: String(error) };
        this.#options.log?.("Failed compaction", fields);
        this.#options.onScanError?.(error);
        return error;
      },
    );
    return this.#waiting;
  }

  async #run(job: Job): Promise<void> {
    const { records, pins, clock, counters, timings } = this.#state;
    const startMs = clock.nowMs();
    await this.#options.checkpoints?.compactionBegins();
    await records.flush();
    await pins.released(job.revision);
    this.#checkRunning();
    const pace = new CompactionPace(this.#state, job);
    const hash = await this.#hash(job, pace);
    const dead = await this.#compactIndex(job.revision, pace);
    await this.#deleteRecords(dead, pace);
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
  async #hash(job: Job, pace: CompactionPace): Promise<RevisionHash | undefined> {
    if (!job.isPreviousDone || !this.#options.isHashWanted) return undefined;
    const { revision, previousRevision } = job;
    const pause = (workMs: number): Promise<void> => {
      this.#checkRunning();
      return pace.pause(workMs * limits.compactionScanFactor);
    };
    try {
      const hash = await hashCompaction(this.#state, { revision, previousRevision, pause });
      return { hash, revision, compactRevision: previousRevision };
    } catch (error) {
      // For example, out of file descriptors. This revision can't be requested again, so the
      // compaction continues without a hash.
      if ((error as { readonly code?: unknown }).code !== "IO") throw error;
      this.#options.log?.("failed to hash a compaction", { error: String(error) });
      this.#options.onScanError?.(error);
      return undefined;
    }
  }

  async #compactIndex(revision: number, pace: CompactionPace): Promise<RevisionSet> {
    const { index, timings } = this.#state;
    const dead = new RevisionSet();
    const steps = index.compact({ at: revision, unitsMax: limits.indexCompactionUnits, dead });
    this.#checkRunning();
    await pace.repeat(
      () => steps.next().done === true,
      (tookMs) => {
        timings?.indexCompactionPiece(tookMs);
        this.#checkRunning();
      },
    );
    this.#takeStrays(revision, dead);
    return dead;
  }

  #takeStrays(revision: number, dead: RevisionSet): void {
    const { strays } = this.#state;
    if (strays.length === 0) return;
    this.#state.strays = strays.filter(({ main }) => main > revision);
    for (const { main, sub, isTombstone } of strays) {
      if (main <= revision) dead.add(main, sub, isTombstone);
    }
  }

  async #deleteRecords(dead: RevisionSet, pace: CompactionPace): Promise<void> {
    const { clock, timings, counters, records, pins } = this.#state;
    const forget = (main: number, sub: number, isTombstone: boolean): void =>
      records.deleteRecord(main, sub, isTombstone);
    const saving = pins.save(dead);
    await pace.repeat(
      () => dead.sortSome(limits.compactionSortStep) && saving.next().done === true,
      () => this.#checkRunning(),
    );
    const { batchLimit, sleepMs: shortestMs, log } = this.#options;
    const lines = progressLines(clock, "records", (fields) =>
      log?.("compaction in progress", fields),
    );
    for (let from = 0; from < dead.count;) {
      const end = Math.min(dead.count, from + batchLimit);
      let workMs = (end - from) * limits.compactionDeletionMs;
      while (from < end) {
        // If the store is not in memory, each deletion waits for the disk and delays later writes.
        await records.throttleDeletions(pace);
        this.#checkRunning();
        const startMs = clock.nowMs();
        const to = Math.min(end, from + records.deletionStep);
        const { heldBytes } = records.sizes;
        dead.take(to - from, forget);
        counters.compactedRecords += to - from;
        const sliceMs = clock.nowMs() - startMs;
        timings?.compactionSlice(sliceMs);
        workMs += sliceMs;
        const deletedBytes = heldBytes - records.sizes.heldBytes;
        await pace.keepWithinLimit(deletedBytes / limits.compactionBytesPerMs);
        from = to;
        if (from < end) await pace.turn();
      }
      lines(from, dead.count);
      await pace.pause(workMs, { shortestMs });
    }
  }

  #checkRunning(): void {
    if (this.#isStopped) {
      throw new MvccError("CLOSED", "the store was closed during a compaction");
    }
  }
}
