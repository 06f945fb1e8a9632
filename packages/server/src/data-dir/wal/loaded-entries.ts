import type { LogIndex } from "@kvorum/base";
import { type Entry, EntryType } from "@kvorum/raft";

/** Bounds the memory of a WAL read: above it, the oldest committed entries lose their data. */
export interface LoadingBound {
  /** The engine has the entries up to here. */
  readonly applied: LogIndex;
  /** Limit on the bytes of entries that keep their data. */
  readonly bytesMax: number;
  /** Bytes counted for each such entry in addition to its data. Default: 0. */
  readonly entryOverheadBytes?: number;
}

/** Collects the entries of a WAL as it is read. */
export class LoadedEntries {
  readonly list: Entry[] = [];
  readonly #bound: LoadingBound | undefined;
  /** Bytes of the entries that are still loaded. */
  #bytes = 0;
  /** How many entries at the head of the list are unloaded. The normal ones have no data. */
  #unloaded = 0;

  constructor(bound: LoadingBound | undefined) {
    this.#bound = bound;
  }

  /** The index of the last unloaded entry; 0 for none. */
  get unloadedTo(): LogIndex {
    return this.#unloaded === 0 ? 0 : this.list[this.#unloaded - 1]!.index;
  }

  /** @param commit the commit index that the WAL recorded before this entry */
  add(entry: Entry, commit: LogIndex = 0): void {
    this.list.push(entry);
    this.#bytes += this.#bytesOf(entry);
    if (this.#bound === undefined) return;
    const { applied, bytesMax } = this.#bound;
    while (this.#bytes > bytesMax) {
      const oldest = this.list[this.#unloaded]!;
      if (oldest.index > Math.max(applied, commit)) return;
      this.#bytes -= this.#bytesOf(oldest);
      // The few other entries keep their data, since they define the membership.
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
