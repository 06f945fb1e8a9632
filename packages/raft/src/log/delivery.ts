import type { LogIndex } from "@kvorum/base";
import { Fifo } from "@kvorum/base";
import { noEntries, payloadBytes } from "../messages.ts";
import type { Backlog, RawNodeOptions } from "../raw-node.ts";
import type { Entry } from "../types.ts";
import type { RaftLog } from "./raft-log.ts";

/**
 * Hands committed entries to the application no faster than it applies them. The rest wait in the
 * log, which may drop them from memory and keep them only on disk.
 *
 * ```
 *   applied < ..with the application.. <= delivered < ..on the disk alone.. < ..in memory..
 * ```
 *
 * A slow member could refuse entries instead. But it would fall behind the leader's log within
 * seconds, and be sent the whole store.
 */
export class Delivery {
  readonly #log: RaftLog;
  readonly #batchBytesMax: number;
  readonly #entryOverheadBytes: number;
  readonly #backlog: Backlog | undefined;
  /** Batches that are delivered but not yet applied, oldest first. */
  readonly #applying = new Fifo<{ readonly last: LogIndex; readonly bytes: number }>();
  #applyingBytes = 0;
  /** Read back and not yet delivered. */
  #readBack: readonly Entry[] | undefined;

  constructor(
    log: RaftLog,
    options: Pick<RawNodeOptions, "committedBytesMax" | "backlog" | "entryOverheadBytes">,
  ) {
    this.#log = log;
    this.#batchBytesMax = options.committedBytesMax;
    this.#entryOverheadBytes = options.entryOverheadBytes ?? 0;
    this.#backlog = options.backlog;
  }

  /** Whether `take` has entries now; asks the host for those that must be read first. */
  has(): boolean {
    const log = this.#log;
    if (!log.hasDeliverable() || this.#isFull()) return false;
    const next = log.delivered + 1;
    // A snapshot may have come in between.
    if (this.#readBack?.[0]?.index !== next) this.#readBack = undefined;
    if (log.isLoaded(next)) return true;
    this.#readBack ??= this.#backlog?.read(next);
    return this.#readBack !== undefined;
  }

  take(): readonly Entry[] {
    if (!this.has()) return noEntries;
    const entries =
      this.#readBack === undefined
        ? this.#log.deliver(this.#batchBytesMax)
        : this.#log.deliverReadBack(this.#readBack);
    this.#readBack = undefined;
    if (this.#backlog !== undefined) {
      const bytes = payloadBytes(entries) + entries.length * this.#entryOverheadBytes;
      this.#applying.push({ last: this.#log.delivered, bytes });
      this.#applyingBytes += bytes;
    }
    return entries;
  }

  /**
   * The last entry that may be unloaded. Unapplied ones are unloaded only while the application
   * lags.
   */
  lastToUnload(): LogIndex {
    const log = this.#log;
    const isBehind =
      log.pendingSnapshot !== undefined || this.#isFull() || !log.isLoaded(log.delivered + 1);
    return isBehind ? log.deliverable : log.applied;
  }

  #isFull(): boolean {
    if (this.#backlog === undefined) return false;
    while (this.#applying.length > 0 && this.#applying.first!.last <= this.#log.applied) {
      this.#applyingBytes -= this.#applying.shift()!.bytes;
    }
    return this.#applyingBytes > this.#backlog.applyingBytesMax;
  }
}
