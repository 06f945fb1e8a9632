import type { LogIndex } from "@kvorum/base";
import type { Entry, RawNode } from "@kvorum/raft";
import type { EntryReader } from "../../../data-dir/wal/entry-reader.ts";
import { serverLimits } from "../../../shared/limits.ts";

export interface ReadBackOptions {
  readonly node: Pick<RawNode, "unloaded" | "termAt" | "lastIndex">;
  readonly log: Pick<EntryReader, "read">;
}

/**
 * Reads entries back from the WAL faster than it grows. A read takes several turns of the event
 * loop whatever its size, and a busy member appends megabytes in each turn. So each chunk is sized
 * by what was appended while the one before it was read.
 */
export class ReadBack {
  readonly #options: ReadBackOptions;
  readonly #bytesMin: number;
  #bytes: number;

  /** @param bytesMin the chunk size while the WAL grows slowly */
  constructor(options: ReadBackOptions, bytesMin: number) {
    this.#options = options;
    this.#bytesMin = bytesMin;
    this.#bytes = bytesMin;
  }

  /** One or more entries from `first` on, which must be unloaded. @throws as `EntryReader.read` */
  async piece(first: LogIndex): Promise<Entry[]> {
    const { node, log } = this.#options;
    const { walChunkBytesMax, walChunkEntriesMax, walChunkLead } = serverLimits;
    const last = Math.min(node.unloaded!.last, first + walChunkEntriesMax - 1);
    const lengthBefore = node.lastIndex;
    const termAt = (index: LogIndex) => node.termAt(index);
    const entries = await log.read({ first, last, termAt, bytesMax: this.#bytes });
    const appended = node.lastIndex - lengthBefore;
    const isEnough = entries.length >= Math.min(appended * walChunkLead, last - first + 1);
    // Appends come in bursts and a read may fall between two, so the chunk size shrinks slowly.
    const bytes = Math.floor(this.#bytes * (isEnough ? 7 / 8 : 2));
    this.#bytes = Math.min(Math.max(bytes, this.#bytesMin), walChunkBytesMax);
    return entries;
  }
}
