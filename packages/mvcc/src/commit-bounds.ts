import type { Capabilities } from "@kvorum/backends";
import { limits } from "./limits.js";
import type { WriteGeneration } from "./write-generation.js";

/** How much one commit of an engine may hold, and how many deletions may wait ahead of writes. */
export class CommitBounds {
  readonly #capabilities: Capabilities;
  readonly #bytesMax: number;
  readonly #wholeDeletedBytes: number;
  /** Of the usual bounds, for a trickle of writes and for deletions. */
  #trickleShare = 1;
  #deletionShare = 1;
  /** What commits write, on a moving average, measured by the usual bounds for deletions. */
  #writeShare = 0;

  /** @param bufferBytesMax what the whole write buffer may hold */
  constructor(capabilities: Capabilities, bufferBytesMax: number) {
    const { costlyCommits, deletedBytesMax = Number.POSITIVE_INFINITY } = capabilities;
    const { bytes, bufferShare } = limits.costlyCommit;
    const largerBytes = costlyCommits ? Math.min(bytes, bufferShare * bufferBytesMax) : 0;
    this.#capabilities = capabilities;
    this.#bytesMax = Math.max(limits.commitBytesMax, largerBytes);
    this.#wholeDeletedBytes = deletedBytesMax;
  }

  /** Records that a compaction deletes in one step. */
  get deletionStep(): number {
    return Math.ceil(this.#deletionShare * limits.compactionStepRecords);
  }

  get #deletedBytesMax(): number {
    return this.#deletionShare * this.#wholeDeletedBytes;
  }

  /**
   * Makes the next commits smaller, on an engine that bounds its deletions: the others don't scatter
   * their writes. Deletions still outrun the writes, so under heavy load they keep their usual bounds.
   * @param settled the last commit
   */
  scale(share: number, settled: WriteGeneration): void {
    if (this.#capabilities.deletedBytesMax === undefined) return;
    const byCount = settled.recordCount / limits.compactionStepRecords;
    const byBytes = settled.bytes / this.#wholeDeletedBytes;
    const { perWritten, averagedCommits } = limits.commitShare;
    this.#writeShare +=
      (Math.min(1, Math.max(byCount, byBytes)) - this.#writeShare) / averagedCommits;
    this.#trickleShare = share;
    this.#deletionShare = Math.min(1, Math.max(share, perWritten * this.#writeShare));
  }

  /** Whether this commit is so small that it may wait for more. */
  isTrickle({ bytes, deletedBytes }: WriteGeneration): boolean {
    return bytes + deletedBytes < this.#trickleShare * limits.commitTrickleBytes;
  }

  /** Whether no more should go into this commit. */
  isFull({ bytes, deletedBytes }: WriteGeneration): boolean {
    return bytes >= this.#bytesMax || deletedBytes >= this.#deletedBytesMax;
  }

  /**
   * Whether a compaction may make its next step without waiting for a commit.
   * @param unsettled oldest first; the last one would get the deletions
   */
  takesDeletions(unsettled: readonly WriteGeneration[], { isHurried = false } = {}): boolean {
    if (this.#capabilities.blindDeletes) return true;
    const sealed = unsettled.slice(0, -1);
    if (!isHurried) return sealed.length < 2 || this.#takesAnotherStep(unsettled.at(-1)!);
    const queued = sealed.reduce((sum, { deletedBytes }) => sum + deletedBytes, 0);
    const buffered = unsettled.reduce((sum, { bytes }) => sum + bytes, 0);
    const { commits, perWrittenByte } = limits.hurriedDeletions;
    return queued <= Math.max(commits * this.#wholeDeletedBytes, perWrittenByte * buffered);
  }

  /** Only if that is unlikely to fill the commit, which would then go without its writes. */
  #takesAnotherStep({ deletions, deletedBytes }: WriteGeneration): boolean {
    if (!this.#capabilities.costlyCommits || deletions === 0) return false;
    const after = deletions + this.deletionStep;
    const bytesAfter = (deletedBytes / deletions) * after;
    return (
      after <= this.#deletionShare * limits.costlyCommit.deletions &&
      bytesAfter < this.#deletedBytesMax
    );
  }
}
