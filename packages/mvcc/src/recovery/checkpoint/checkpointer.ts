import {
  cleanUpAfter,
  Pacer,
  pause,
  removeIfPresent,
  rethrowInvariant,
  type Timer,
  turn,
} from "@kvorum/base";
import { isLoss } from "../../error.ts";
import type { RecordTotal } from "../../record/record-sizes.ts";
import type { StoreState } from "../../store-state.ts";
import type { Tombstone } from "../../types.ts";
import { pacedScan } from "../scrub-store.ts";
import {
  type CheckpointHeader,
  type CheckpointLocation,
  FORMAT_VERSION,
  INDEX_ENDING,
} from "./checkpoint-location.ts";
import { CommittedHeads } from "./committed-heads.ts";
import { Delta, type DeltaEnd } from "./delta.ts";
import type { DeltaFrame } from "./delta-frame.ts";
import {
  type DueOptions,
  deltaPauseFactor,
  isCheckpointDue,
  isDeltaDue,
  isDueBeforeStop,
  type Standing,
} from "./due-work.ts";
import { limits } from "./limits.ts";
import { TombstoneLog } from "./tombstone-log.ts";
import { writeCheckpoint } from "./write-checkpoint.ts";

export interface CheckpointOptions extends CheckpointLocation, DueOptions {
  /** Called when a record that the start skipped turns out to be corrupt or lost. */
  readonly onCorruption?: (error: unknown) => void;
  /**
   * Tells corruption from a transient error, such as a lack of file descriptors. By default every
   * error counts as corruption.
   */
  readonly isCorruption?: (error: unknown) => boolean;
  /** `limits.checkIntervalMs` when absent. */
  readonly checkIntervalMs?: number;
}

/** The checkpoint that the next start would use. */
export interface CurrentCheckpoint {
  readonly header: CheckpointHeader;
  /** Without the delta. */
  readonly sizeBytes: number;
  /** The offset of the next write to the tombstone log. */
  readonly tombstonesEnd: number;
  /** `RecordSizes.totalPut` at its revision. */
  readonly put: RecordTotal;
  /** As it was found or written. */
  readonly deltaEnd: DeltaEnd;
}

export interface CheckpointerOptions {
  readonly checkpoints: CheckpointOptions;
  /** The one that the store was opened with. */
  readonly loaded: CurrentCheckpoint | undefined;
  /**
   * False while the store has state that the files can't represent, such as the remains of a
   * half-finished compaction.
   */
  readonly isPossible: () => boolean;
  readonly isCompacting: () => boolean;
  readonly onScanError?: ((error: unknown) => void) | undefined;
  readonly log: ((message: string, fields: Readonly<Record<string, unknown>>) => void) | undefined;
}

/**
 * Periodically saves the index of a large store beside the engine. A start then reads only this
 * checkpoint and the later records, not every value:
 *
 *     <path>.index        the keys with their revisions, and the records' sizes, at one revision;
 *                         then the delta (`Delta`)
 *     <path>.tombstones   a log of what compactions have deleted since, written ahead of each
 *
 * The checkpoint is a cache. A start uses it only if the tombstone log reaches the last compaction
 * that the engine knows of. Any failure here leaves a gap in that log.
 */
export class Checkpointer {
  readonly #state: StoreState;
  readonly #options: CheckpointerOptions;
  readonly #timer: Timer;
  #current: (CurrentCheckpoint & { readonly notes: TombstoneLog }) | undefined;
  #inFlight: Promise<void> | undefined;
  /** Serializes the writes to the tombstone log. */
  #tombstoneWrites: Promise<unknown> = Promise.resolve();
  #delta: Delta | undefined;
  readonly #settled = new CommittedHeads();
  #extending: Promise<void> | undefined;
  /** A new checkpoint is about to replace the file, so nothing may be appended. */
  #isReplacing = false;
  /** The background check of the records that the start did not read. */
  readonly startCheck: Promise<void> | undefined;
  /**
   * How many compactions have begun while a checkpoint was due. They make the next checkpoint pause
   * less, or run ahead of the compaction.
   */
  #passedOver = 0;
  /** `RecordSizes.totalPut` at the last failure. A retry is due only after as much new data. */
  #failedAtPut: RecordTotal = { count: 0, bytes: 0 };
  /** The size of the tombstone log at the last failure, used in the same way. */
  #failedAtNotesBytes = 0;
  #isStopped = false;
  /** Aborts the work in progress, because the stop has a better use for its time. */
  #isOutdated = false;
  /** Deadline of an orderly stop: a checkpoint skips its pauses, and is aborted at this time. */
  #stopDeadlineMs: number | undefined;

  constructor(state: StoreState, options: CheckpointerOptions) {
    this.#state = state;
    this.#options = options;
    const { checkpoints, loaded } = options;
    if (loaded !== undefined) {
      this.#use(loaded);
      this.startCheck = this.#scrubSkipped(loaded.deltaEnd.revision);
    }
    state.records.onCommitted((generation) => {
      if (this.#delta === undefined && this.#inFlight === undefined) this.#settled.forget();
      else this.#settled.add(generation);
    });
    const periodMs = checkpoints.checkIntervalMs ?? limits.checkIntervalMs;
    this.#timer = state.clock.every(periodMs, () => this.#startDueWork());
  }

  /**
   * Call it before a compaction changes the index or deletes anything. `compactRevision` has
   * already moved by then, which aborts a checkpoint in progress.
   *
   * Compactions in close succession would leave no time for a checkpoint, and a start would replay
   * all changes since the last one. So a checkpoint that was already deferred is written now. It
   * still contains all that this compaction deletes, so no tombstones need to be logged for it.
   */
  async compactionBegins(): Promise<void> {
    await this.#inFlight;
    await this.noteCompactions();
    const isDue = this.#options.isPossible() && isCheckpointDue(this.#standing());
    if (!isDue || this.#isStopped) return;
    if (++this.#passedOver > limits.passedOverMax) await this.#begin({ goesFirst: true });
  }

  /**
   * Logs the tombstones that the requested compactions will delete. Call it right after the
   * request. The engine records a compaction with its next commit, and a crash between that commit
   * and this write makes the next start read the whole store.
   * Resolves when the log is durable or was abandoned; rejects only on a broken invariant.
   */
  noteCompactions(): Promise<void> {
    const noted = this.#tombstoneWrites.then(() => this.#logTombstones());
    this.#tombstoneWrites = Promise.allSettled([noted]);
    return noted;
  }

  /**
   * Call it before an orderly stop, once writes have ended. It leaves the next start little to
   * read, if that is worth the time. Takes at most `limits.stopMsMax`.
   */
  async beforeStop(): Promise<void> {
    this.#timer.clear();
    this.#stopDeadlineMs = this.#state.clock.nowMs() + limits.stopMsMax;
    // A running checkpoint may be a minute old; the delta or a new one gains more, sooner.
    this.#isOutdated = isDeltaDue(this.#standing(), 0) || this.#isDueBeforeStop();
    await this.#inFlight;
    await this.#extending;
    this.#isOutdated = false;
    const { stopSinceBytesMin = limits.stopSinceBytesMin } = this.#options.checkpoints;
    if (this.#isStopped) return;
    if (this.#isDueBeforeStop()) await this.#begin();
    else if (isDeltaDue(this.#standing(), stopSinceBytesMin)) await this.#extend(() => 0);
  }

  /** Ends the work in progress, which a compaction may be waiting for. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.#timer.clear();
    await this.#inFlight;
    await this.#extending;
    await this.startCheck;
  }

  /** Call it once no compaction is running. */
  async close(): Promise<void> {
    await this.#current?.notes.close();
  }

  async #logTombstones(): Promise<void> {
    const { index, clock, compactRevision } = this.#state;
    const current = this.#current;
    if (current === undefined || current.notes.revision >= compactRevision) return;
    // A compaction keeps the tombstones of its own revision.
    const above = Math.max(current.header.revision, current.notes.revision - 1);
    async function* tombstones(): AsyncGenerator<readonly Tombstone[], void> {
      for (const some of index.deadTombstones({ above, at: compactRevision })) {
        yield some;
        await turn(clock);
      }
    }
    try {
      await current.notes.write(compactRevision, tombstones());
    } catch (error) {
      rethrowInvariant(error);
      // With this gap in the tombstone log, no start will use the checkpoint.
      this.#current = undefined;
      this.#delta = undefined;
      this.#failed("failed to note what a compaction deletes", error);
      await current.notes.close().catch(() => {});
    }
  }

  #use(checkpoint: CurrentCheckpoint): void {
    const { header, sizeBytes, tombstonesEnd, deltaEnd } = checkpoint;
    const { checkpoints } = this.#options;
    this.#current = { ...checkpoint, notes: new TombstoneLog(checkpoints, header, tombstonesEnd) };
    this.#delta = new Delta(checkpoints, sizeBytes, deltaEnd);
    this.#failedAtNotesBytes = 0;
  }

  #startDueWork(): void {
    if (this.#isStopped) return;
    const { checkpoints } = this.#options;
    const { deltaSinceBytesMin = limits.deltaSinceBytesMin } = checkpoints;
    const standing = this.#standing();
    const mayExtend = this.#extending === undefined && !this.#isReplacing;
    if (mayExtend && isDeltaDue(standing, deltaSinceBytesMin)) {
      void this.#extend(() => deltaPauseFactor(this.#standing()));
    }
    const mayBegin = this.#inFlight === undefined && this.#isFree();
    if (mayBegin && isCheckpointDue(standing)) void this.#begin();
  }

  /** @param goesFirst a compaction waits for this checkpoint, and no compaction aborts it */
  #begin({ goesFirst = false } = {}): Promise<void> {
    this.#inFlight = this.#write({ goesFirst })
      .catch((error: unknown) => {
        rethrowInvariant(error);
        this.#failedAtPut = this.#state.records.sizes.totalPut;
        this.#failedAtNotesBytes = this.#current?.notes.sizeBytes ?? 0;
        // It is unknown whether the rename happened.
        if (this.#isReplacing) this.#delta = undefined;
        if (!this.#isStopped) this.#failed("failed to write a checkpoint of the index", error);
      })
      .finally(() => {
        this.#inFlight = undefined;
        this.#isReplacing = false;
      });
    return this.#inFlight;
  }

  /** After a failure the delta is dropped, and the next checkpoint is due as if it had none. */
  #extend(pauseFactor: () => number): Promise<void> {
    const isStopped = () => this.#isReplacing || this.#hasToEnd();
    this.#extending = this.#delta!.extend(this.#state, this.#settled, { pauseFactor, isStopped })
      .catch((error: unknown) => {
        rethrowInvariant(error);
        this.#delta = undefined;
        if (this.#isStopped) return;
        if (isLoss(error)) this.#options.checkpoints.onCorruption?.(error);
        else this.#failed("failed to extend the checkpoint of the index", error);
      })
      .finally(() => {
        this.#extending = undefined;
      });
    return this.#extending;
  }

  #standing(): Standing {
    const { put = this.#failedAtPut, sizeBytes: checkpointBytes = 0 } = this.#current ?? {};
    const checkpointPut = put.count > this.#failedAtPut.count ? put : this.#failedAtPut;
    const { sizes } = this.#state.records;
    const { checkpoints: options } = this.#options;
    const notesBytes = (this.#current?.notes.sizeBytes ?? 0) - this.#failedAtNotesBytes;
    const delta = this.#delta;
    return { sizes, checkpointBytes, checkpointPut, notesBytes, delta, options };
  }

  #isDueBeforeStop(): boolean {
    const { liveKeys } = this.#state.index;
    return isDueBeforeStop(this.#standing(), liveKeys) && this.#isFree();
  }

  #isFree(): boolean {
    return this.#options.isPossible() && !this.#options.isCompacting();
  }

  #hasToEnd(): boolean {
    if (this.#isStopped || this.#isOutdated) return true;
    return this.#state.clock.nowMs() > (this.#stopDeadlineMs ?? Number.POSITIVE_INFINITY);
  }

  /** Closes the delta to writes, and yields what a new checkpoint at `revision` lacks of it. */
  async *#handOver(revision: number): AsyncGenerator<DeltaFrame, void> {
    this.#isReplacing = true;
    await this.#extending;
    yield* this.#delta?.framesAbove(revision) ?? [];
  }

  async #write({ goesFirst }: { readonly goesFirst: boolean }): Promise<void> {
    const { index, records, currentRevision: revision, compactRevision, clock } = this.#state;
    const startMs = clock.nowMs();
    const put = records.sizes.totalPut;
    await records.flush();
    const factor = goesFirst ? limits.firstPauseFactor : limits.pauseFactor / 2 ** this.#passedOver;
    const pacer = new Pacer("checkpoint", clock);
    // The waits for the file don't count as work: on a busy member they are most of the time.
    const slice = async (work: () => void): Promise<boolean> => {
      const sliceStartMs = clock.nowMs();
      work();
      const workMs = clock.nowMs() - sliceStartMs;
      // A compaction waits for one that goes first, so that one ignores the CPU limit.
      const sleepMs = goesFirst ? workMs * factor : pacer.sleepMsAfter(workMs, factor);
      if (this.#stopDeadlineMs !== undefined) await turn(clock);
      else await pacer.sleep(Math.min(limits.pauseMsMax, sleepMs));
      return !this.#hasToEnd() && (goesFirst || this.#state.compactRevision === compactRevision);
    };
    const header = { version: FORMAT_VERSION, revision, compactRevision } as const;
    const delta = () => this.#handOver(revision);
    const flush = async (): Promise<number> => {
      // The index already has the changes of a paused write, and the flush waits for its end.
      const { currentRevision, pausedWrite } = this.#state;
      await records.flush();
      return pausedWrite === undefined ? currentRevision : currentRevision + 1;
    };
    const source = { index, sizes: records.sizes, header, slice, flush, delta };
    const written = await writeCheckpoint(this.#options.checkpoints, source);
    if (written === undefined) return;
    this.#passedOver = 0;
    const replaced = this.#current;
    const { sizeBytes, ...end } = written;
    const deltaEnd = { ...end, put: end.revision > revision ? this.#delta!.end.put : put };
    this.#use({ header, sizeBytes, put, tombstonesEnd: 0, deltaEnd });
    // Compactions requested meanwhile are only in the old checkpoint's tombstone log.
    await this.noteCompactions();
    await replaced?.notes.close();
    this.#options.log?.("wrote a checkpoint of the index", {
      revision,
      "size-bytes": sizeBytes,
      "took-ms": clock.nowMs() - startMs,
    });
  }

  #failed(message: string, error: unknown): void {
    const { path } = this.#options.checkpoints;
    this.#options.onScanError?.(error);
    this.#options.log?.(`${message}; a start may take longer`, {
      path,
      error: String(error),
    });
  }

  /**
   * Scrubs the records that the start skipped, to find corruption even if no client reads them. The
   * start has compared the checkpoint with the digest; this compares the engine with the checkpoint.
   * @param upTo the last revision that the start took from the checkpoint
   */
  async #scrubSkipped(upTo: number): Promise<void> {
    const { records, clock } = this.#state;
    const { checkpoints, log } = this.#options;
    const { fs, path, onCorruption, isCorruption = () => true } = checkpoints;
    const pace = { clock, pauseFactor: () => limits.pauseFactor, isStopped: () => this.#isStopped };
    let failures = 0;
    for (let from = 0; !this.#isStopped; await pause(clock, limits.pauseMsMax)) {
      try {
        const scan = pacedScan({ ...pace, records, from, upTo, findsLostDeletions: true });
        for await (const cursor of scan) {
          cursor.moveTo(cursor.count - 1);
          from = cursor.main;
        }
        return;
      } catch (error) {
        rethrowInvariant(error);
        if (this.#isStopped) return;
        if (!isCorruption(error)) {
          const text = "failed to check stored records; trying again";
          if (failures++ === 0) log?.(text, { error: String(error) });
          continue;
        }
        // Without the checkpoint, the next start reads everything and fails with the cause.
        await cleanUpAfter(error, () => removeIfPresent(fs, path + INDEX_ENDING));
        onCorruption?.(error);
        return;
      }
    }
  }
}
