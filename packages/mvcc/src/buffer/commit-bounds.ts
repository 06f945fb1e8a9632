import type { Capabilities } from "@kvorum/backends";
import { limits } from "../limits.ts";
import type { CommitScaler } from "./commit-scaler.ts";
import type { WriteGeneration } from "./write-generation.ts";

/** Bounds the size of an engine commit, and the deletions that may queue ahead of writes. */
export class CommitBounds {
  readonly #capabilities: Capabilities;
  readonly #bytesMax: number;
  readonly #wholeDeletedBytes: number;
  readonly #scale: Pick<CommitScaler, "value">;
  /** Moving average of what a commit writes, as a fraction of the unscaled deletion bounds. */
  #writeFraction = 0;

  /**
   * @param bufferBytesMax the budget of the whole write buffer
   * @param scaler scales the bounds on deletions and small batches. It applies only to an engine
   * that bounds its deletions; the others don't scatter their writes.
   */
  constructor(
    capabilities: Capabilities,
    bufferBytesMax: number,
    scaler: Pick<CommitScaler, "value">,
  ) {
    const { costlyCommits, deletedBytesMax = Number.POSITIVE_INFINITY } = capabilities;
    const { bytes, bufferShare } = limits.costlyCommit;
    const largerBytes = costlyCommits ? Math.min(bytes, bufferShare * bufferBytesMax) : 0;
    this.#capabilities = capabilities;
    this.#scale = Number.isFinite(deletedBytesMax) ? scaler : { value: 1 };
    this.#bytesMax = Math.max(limits.commitBytesMax, largerBytes);
    this.#wholeDeletedBytes = deletedBytesMax;
  }

  /** Records that a compaction deletes in one step. */
  get deletionStep(): number {
    return Math.ceil(this.#deletionScale * limits.compactionStepRecords);
  }

  get #deletedBytesMax(): number {
    return this.#deletionScale * this.#wholeDeletedBytes;
  }

  /** Deletions must outrun the writes, so under heavy load their bounds are not scaled down. */
  get #deletionScale(): number {
    const outrunning = limits.commitScaler.perWritten * this.#writeFraction;
    return Math.min(1, Math.max(this.#scale.value, outrunning));
  }

  noteCommit({ recordCount, bytes }: WriteGeneration): void {
    const byCount = recordCount / limits.compactionStepRecords;
    const written = Math.min(1, Math.max(byCount, bytes / this.#wholeDeletedBytes));
    this.#writeFraction += (written - this.#writeFraction) / limits.commitScaler.averagedCommits;
  }

  /** Whether this commit is small enough to linger for more writes. */
  isSmallBatch({ bytes, deletedBytes }: WriteGeneration): boolean {
    return bytes + deletedBytes < this.#scale.value * limits.commitTrickleBytes;
  }

  /** Whether no more should go into this commit. */
  isFull({ bytes, deletedBytes }: WriteGeneration): boolean {
    return bytes >= this.#bytesMax || deletedBytes >= this.#deletedBytesMax;
  }

  /**
   * Whether a compaction may make its next step without waiting for a commit.
   * @param unsettled oldest first; the last one would get the deletions
   */
  takesDeletions(unsettled: readonly WriteGeneration[], { skipsPauses = false } = {}): boolean {
    if (this.#capabilities.blindDeletes) return true;
    const sealed = unsettled.slice(0, -1);
    if (!skipsPauses) return sealed.length < 2 || this.#takesAnotherStep(unsettled.at(-1)!);
    const queued = sealed.reduce((sum, { deletedBytes }) => sum + deletedBytes, 0);
    const buffered = unsettled.reduce((sum, { bytes }) => sum + bytes, 0);
    const { commits, perWrittenByte } = limits.urgentDeletions;
    return queued <= Math.max(commits * this.#deletedBytesMax, perWrittenByte * buffered);
  }

  /** True only if another step is unlikely to fill the commit, which would crowd out writes. */
  #takesAnotherStep({ deletions, deletedBytes }: WriteGeneration): boolean {
    if (!this.#capabilities.costlyCommits || deletions === 0) return false;
    const after = deletions + this.deletionStep;
    const bytesAfter = (deletedBytes / deletions) * after;
    return (
      after <= this.#deletionScale * limits.costlyCommit.deletions &&
      bytesAfter < this.#deletedBytesMax
    );
  }
}
