import type { Capabilities } from "@kvorum/backends";
import { limits } from "./limits.js";
import type { WriteGeneration } from "./write-generation.js";

/** How much one commit of an engine may hold, and how many deletions may wait ahead of writes. */
export class CommitBounds {
  readonly #capabilities: Capabilities;
  readonly #bytesMax: number;
  readonly #deletedBytesMax: number;

  /** @param bufferBytesMax what the whole write buffer may hold */
  constructor(capabilities: Capabilities, bufferBytesMax: number) {
    const { costlyCommits, deletedBytesMax = Number.POSITIVE_INFINITY } = capabilities;
    const { bytes, bufferShare } = limits.costlyCommit;
    const largerBytes = costlyCommits ? Math.min(bytes, bufferShare * bufferBytesMax) : 0;
    this.#capabilities = capabilities;
    this.#bytesMax = Math.max(limits.commitBytesMax, largerBytes);
    this.#deletedBytesMax = deletedBytesMax;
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
    const after = deletions + limits.compactionStepRecords;
    const bytesAfter = (deletedBytes / deletions) * after;
    return after <= limits.costlyCommit.deletions && bytesAfter < this.#deletedBytesMax;
  }
}
