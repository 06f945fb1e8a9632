import type { Capabilities } from "@kvorum/backends";
import type { CommitShare } from "./commit-share.js";
import { limits } from "./limits.js";
import type { WriteGeneration } from "./write-generation.js";

/** How much one commit of an engine may hold, and how many deletions may wait ahead of writes. */
export class CommitBounds {
  readonly #capabilities: Capabilities;
  readonly #bytesMax: number;
  readonly #wholeDeletedBytes: number;
  readonly #share: Pick<CommitShare, "value">;
  /** What commits write, on a moving average, measured by the usual bounds for deletions. */
  #writeShare = 0;

  /**
   * @param bufferBytesMax what the whole write buffer may hold
   * @param share scales the bounds of deletions and trickles, on an engine that bounds its deletions:
   *   the others don't scatter their writes
   */
  constructor(
    capabilities: Capabilities,
    bufferBytesMax: number,
    share: Pick<CommitShare, "value">,
  ) {
    const { costlyCommits, deletedBytesMax = Number.POSITIVE_INFINITY } = capabilities;
    const { bytes, bufferShare } = limits.costlyCommit;
    const largerBytes = costlyCommits ? Math.min(bytes, bufferShare * bufferBytesMax) : 0;
    this.#capabilities = capabilities;
    this.#share = Number.isFinite(deletedBytesMax) ? share : { value: 1 };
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

  /** Deletions still outrun the writes, so under heavy load they keep their usual bounds. */
  get #deletionShare(): number {
    const outrunning = limits.commitShare.perWritten * this.#writeShare;
    return Math.min(1, Math.max(this.#share.value, outrunning));
  }

  noteCommit({ recordCount, bytes }: WriteGeneration): void {
    const byCount = recordCount / limits.compactionStepRecords;
    const written = Math.min(1, Math.max(byCount, bytes / this.#wholeDeletedBytes));
    this.#writeShare += (written - this.#writeShare) / limits.commitShare.averagedCommits;
  }

  /** Whether this commit is so small that it may wait for more. */
  isTrickle({ bytes, deletedBytes }: WriteGeneration): boolean {
    return bytes + deletedBytes < this.#share.value * limits.commitTrickleBytes;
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
    return queued <= Math.max(commits * this.#deletedBytesMax, perWrittenByte * buffered);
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
