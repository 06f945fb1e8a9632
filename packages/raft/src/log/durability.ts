import type { LogIndex } from "@kvorum/base";

/**
 * Which part of the log in memory is on disk, while several Readys are being saved at once.
 *
 * ```
 *   1 ........ durable ........ handed ........ last
 *   on disk             in some Ready    not handed out yet
 * ```
 *
 * Each Ready in flight promises to save the log up to some index. A truncation lowers both marks
 * and all these promises: what those Readys write at the truncated positions is no longer the log,
 * even if an equal entry comes back later (the ABA race that etcd's raft describes at
 * newStorageAppendRespMsg). Readys are saved in order, so a later Ready's promise holds no matter
 * what earlier ones wrote.
 */
export class Durability {
  #durable: LogIndex;
  #handed: LogIndex;
  readonly #inFlight: LogIndex[] = [];

  constructor(lastIndex: LogIndex) {
    this.#durable = lastIndex;
    this.#handed = lastIndex;
  }

  get durable(): LogIndex {
    return this.#durable;
  }

  get handed(): LogIndex {
    return this.#handed;
  }

  /** A Ready is handed out. Together with the earlier ones, it saves the log up to `lastIndex`. */
  begin(lastIndex: LogIndex): void {
    this.#handed = lastIndex;
    this.#inFlight.push(lastIndex);
  }

  /** The oldest Ready in flight is saved. */
  end(): void {
    const promised = this.#inFlight.shift() ?? 0;
    if (promised > this.#durable) this.#durable = promised;
  }

  /** The log in memory keeps its entries up to `lastKept` only. */
  truncate(lastKept: LogIndex): void {
    if (this.#durable > lastKept) this.#durable = lastKept;
    if (this.#handed > lastKept) this.#handed = lastKept;
    for (let i = 0; i < this.#inFlight.length; i++) {
      if (this.#inFlight[i]! > lastKept) this.#inFlight[i] = lastKept;
    }
  }

  /** A snapshot up to `index` replaces the log; none of it is on disk yet. */
  restore(index: LogIndex): void {
    this.truncate(0);
    this.#handed = index;
  }
}
