import type { LogIndex } from "@kvorum/base";
import { type Entry, payloadBytes, type RawNode } from "@kvorum/raft";
import { serverLimits } from "../../../shared/limits.ts";

/**
 * Limits the entries that a follower has taken from its leader and not yet applied. The WAL can't
 * release those, and a leader sends much faster than a follower applies. So a follower that was
 * away would otherwise fill a small disk with the entries that it has missed.
 */
export class AppendBudget {
  readonly #node: Pick<RawNode, "appliedIndex" | "committedIndex" | "lastIndex">;
  #bytesMax = Number.POSITIVE_INFINITY;
  /** All that was taken since the start. */
  #takenBytes = 0;
  /** The part of it that no longer counts. */
  #releasedBytes = 0;
  /** The log's end and `#takenBytes` at each renewal that is not released yet, oldest first. */
  readonly #marks: { readonly index: LogIndex; readonly takenBytes: number }[] = [];

  constructor(node: Pick<RawNode, "appliedIndex" | "committedIndex" | "lastIndex">) {
    this.#node = node;
  }

  /** After a renewal that has released everything, one append is taken however large it is. */
  get isSpent(): boolean {
    return this.#takenBytes - this.#releasedBytes > this.#bytesMax;
  }

  took(entries: readonly Entry[]): void {
    this.#takenBytes += payloadBytes(entries) + entries.length * serverLimits.entryOverheadBytes;
  }

  /**
   * Sets the limit, and releases the applied entries. They count until now, so that the WAL has
   * time to drop them.
   *
   * Once all committed entries are applied, the uncommitted ones are released too. A new leader
   * commits them only with an entry of its own term, which comes after them.
   */
  renew(bytesMax: number): void {
    const { appliedIndex, committedIndex, lastIndex } = this.#node;
    const marks = this.#marks;
    const takenBytes = this.#takenBytes;
    this.#bytesMax = bytesMax;
    if (takenBytes !== marks.at(-1)?.takenBytes) marks.push({ index: lastIndex, takenBytes });
    const releasedTo = appliedIndex < committedIndex ? appliedIndex : Number.POSITIVE_INFINITY;
    while (marks.length > 0 && marks[0]!.index <= releasedTo)
      this.#releasedBytes = marks.shift()!.takenBytes;
  }
}
