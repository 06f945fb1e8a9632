import type { LogIndex } from "@kvorum/base";
import { type Entry, EntryType } from "@kvorum/raft";

/** Which entries are read without their data: the oldest that are committed, when there are many. */
export interface LoadingBound {
  /** The engine has the entries up to here. */
  readonly applied: LogIndex;
  /** Of the data that stay. */
  readonly bytesMax: number;
  /** What each of those entries counts beside its data. Default: 0. */
  readonly entryOverheadBytes?: number;
}

/** The entries of a log that is being read. */
export class LoadedEntries {
  readonly list: Entry[] = [];
  readonly #bound: LoadingBound | undefined;
  /** Of the data of the others. */
  #bytes = 0;
  /** At the beginning of the list; normal ones have no data any more. */
  #unloaded = 0;

  constructor(bound: LoadingBound | undefined) {
    this.#bound = bound;
  }

  /** 0 for none. */
  get unloadedTo(): LogIndex {
    return this.#unloaded === 0 ? 0 : this.list[this.#unloaded - 1]!.index;
  }

  /** @param commit as far as the log has told it before this entry */
  add(entry: Entry, commit: LogIndex = 0): void {
    this.list.push(entry);
    this.#bytes += this.#bytesOf(entry);
    if (this.#bound === undefined) return;
    const { applied, bytesMax } = this.#bound;
    while (this.#bytes > bytesMax) {
      const oldest = this.list[this.#unloaded]!;
      if (oldest.index > Math.max(applied, commit)) return;
      this.#bytes -= this.#bytesOf(oldest);
      // The few others say who the members are.
      if (oldest.type === EntryType.Normal) {
        this.list[this.#unloaded] = { ...oldest, data: NO_BYTES };
      }
      this.#unloaded++;
    }
  }

  /** Keeps the first `count`. */
  cut(count: number): void {
    for (let i = Math.max(count, this.#unloaded); i < this.list.length; i++) {
      this.#bytes -= this.#bytesOf(this.list[i]!);
    }
    this.list.length = count;
    this.#unloaded = Math.min(this.#unloaded, count);
  }

  #bytesOf({ data }: Entry): number {
    return data.length + (this.#bound?.entryOverheadBytes ?? 0);
  }
}

const NO_BYTES = new Uint8Array(0);
