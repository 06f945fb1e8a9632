import { type LogIndex, rethrowInvariant } from "@kvorum/base";
import type { Entry } from "@kvorum/raft";
import { serverLimits } from "../../../shared/limits.ts";
import { ReadBack, type ReadBackOptions } from "./read-back.ts";

export interface ApplyBacklogOptions extends ReadBackOptions {
  /** The core has entries to deliver. */
  readonly wake: () => void;
  /** The WAL can't be read, so nothing more can be applied: the member must stop. */
  readonly onFault: (error: unknown) => void;
}

/**
 * Reads back committed entries that were dropped from memory before they were applied, because this
 * member's engine is slower than its cluster. The core does not wait for a read; it is woken when
 * the entries are ready.
 */
export class ApplyBacklog {
  readonly #options: ApplyBacklogOptions;
  readonly #readBack: ReadBack;
  #chunk: readonly Entry[] | undefined;
  #reading: Promise<void> | undefined;
  #isStopped = false;

  constructor(options: ApplyBacklogOptions) {
    this.#options = options;
    this.#readBack = new ReadBack(options, serverLimits.raftCommittedBytesMax);
  }

  /** Hands over some entries from `low` on; undefined when they must be read first. */
  take(low: LogIndex): readonly Entry[] | undefined {
    const chunk = this.#chunk;
    this.#chunk = undefined;
    if (chunk?.[0]?.index === low) return chunk;
    if (!this.#isStopped) this.#reading ??= this.#read(low);
    return undefined;
  }

  /** Resolves when no WAL read is in flight. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.#reading;
  }

  async #read(first: LogIndex): Promise<void> {
    const { node, wake, onFault } = this.#options;
    try {
      this.#chunk = await this.#readBack.piece(first);
    } catch (error) {
      rethrowInvariant(error);
      // The failure is harmless only if a leader's snapshot has replaced these entries.
      if (node.termAt(first - 1) !== undefined) {
        this.#isStopped = true;
        onFault(error);
      }
    }
    this.#reading = undefined;
    wake();
  }
}
