import { type Clock, type LogIndex, rethrowInvariant, type Timer } from "@kvorum/base";
import type { Entry, RawNode } from "@kvorum/raft";
import { serverLimits } from "../../../shared/limits.ts";
import type { Logger } from "../../../shared/observe/logger.ts";
import { ReadBack, type ReadBackOptions } from "./read-back.ts";

export interface UnloadedEntriesOptions extends ReadBackOptions {
  readonly node: ReadBackOptions["node"] & Pick<RawNode, "loaded" | "compact" | "appliedIndex">;
  readonly clock: Clock;
  /** The core has something to send. */
  readonly wake: () => void;
  readonly logger: Pick<Logger, "warn">;
}

/**
 * Reads back entries that are only on disk, for followers that are far behind, for example during a
 * snapshot. The core does not wait for a read; it is notified when the entries are ready.
 */
export class UnloadedEntries {
  readonly #options: UnloadedEntriesOptions;
  readonly #readBack: ReadBack;
  /** Recently read chunks of consecutive entries, the newest last. */
  #chunks: (readonly Entry[])[] = [];
  /** Whether a chunk was used since `#expiry` last looked. */
  #isUsed = false;
  #expiry: Timer | undefined;
  /** Where the current read begins, and where another follower asked meanwhile. */
  #reading: LogIndex | undefined;
  #passedOver: LogIndex | undefined;
  /** The highest entry at which a read has failed. */
  #unreadable = 0;

  constructor(options: UnloadedEntriesOptions) {
    this.#options = options;
    this.#readBack = new ReadBack(options, serverLimits.raftMessageBytesMax);
  }

  /** Entries for one message, from `low` on; undefined when they must be read first. */
  from(low: LogIndex): readonly Entry[] | undefined {
    const chunk = this.#chunkWith(low);
    if (chunk !== undefined) {
      this.#isUsed = true;
      const at = low - chunk[0]!.index;
      return chunk.slice(at, messageEnd(chunk, at));
    }
    // An unreadable entry can't be compacted until it is applied. The core asks again with each
    // heartbeat.
    if (low <= this.#unreadable && low > this.#options.node.appliedIndex) return undefined;
    // One read at a time: the core repeats any other request once this read is done.
    if (this.#reading === undefined) void this.#read(this.#takePassedOver() ?? low);
    else if (low !== this.#reading) this.#passedOver ??= low;
    return undefined;
  }

  #chunkWith(index: LogIndex): readonly Entry[] | undefined {
    return this.#chunks.find((chunk) => chunk[0]!.index <= index && index <= chunk.at(-1)!.index);
  }

  /** The core asks in a fixed order, so its first follower would otherwise get every read. */
  #takePassedOver(): LogIndex | undefined {
    const low = this.#passedOver;
    this.#passedOver = undefined;
    if (low === undefined || low <= this.#unreadable || this.#chunkWith(low)) return undefined;
    return low >= (this.#options.node.unloaded?.first ?? Number.POSITIVE_INFINITY)
      ? low
      : undefined;
  }

  #keep(chunk: readonly Entry[]): void {
    // The preceding chunk has been sent. A short one is kept for a follower that is slightly
    // behind.
    const isSpent = (other: readonly Entry[]) =>
      other.at(-1)!.index + 1 === chunk[0]!.index && messageEnd(other, 0) < other.length;
    const others = this.#chunks.filter((other) => !isSpent(other));
    this.#chunks = [...others, chunk].slice(-serverLimits.walChunksMax);
    this.#isUsed = true;
    this.#expiry ??= this.#options.clock.every(serverLimits.walChunkIdleMs, () => this.#expire());
  }

  #expire(): void {
    if (!this.#isUsed) {
      this.#chunks = [];
      this.#expiry?.clear();
      this.#expiry = undefined;
    }
    this.#isUsed = false;
  }

  async #read(first: LogIndex): Promise<void> {
    const { node, wake, logger } = this.#options;
    const unloaded = node.unloaded;
    if (unloaded === undefined) return;
    const { last } = unloaded;
    this.#reading = first;
    try {
      this.#keep(await this.#readBack.piece(first));
    } catch (error) {
      rethrowInvariant(error);
      // They were compacted meanwhile: the follower gets a snapshot in any case.
      if (node.termAt(first) === undefined) return;
      logger.warn("can't read old entries of the log; followers that need them get a snapshot", {
        "first-index": first,
        error: String(error),
      });
      this.#unreadable = Math.max(this.#unreadable, first);
      node.compact(Math.min(last, node.appliedIndex));
    } finally {
      this.#reading = undefined;
      node.loaded();
      wake();
    }
  }
}

/** The end of the message that begins at `start`. A message has at least one entry. */
function messageEnd(entries: readonly Entry[], start: number): number {
  let bytes = entries[start]!.data.length;
  for (let end = start + 1; end < entries.length; end++) {
    bytes += entries[end]!.data.length;
    if (bytes > serverLimits.raftMessageBytesMax) return end;
  }
  return entries.length;
}
