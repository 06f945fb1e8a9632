import type { LogIndex, Term } from "@kvorum/base";
import { type Entry, EntryType } from "../types.js";
import { TermRuns } from "./term-runs.js";

/** What the log keeps in memory about unloaded entries: their terms and conf changes. */
export class UnloadedPart {
  readonly #terms = new TermRuns();
  readonly #confChanges = new Map<LogIndex, Entry>();
  #newestConfIndex: LogIndex = 0;

  /** 0 when there is no conf change among them. */
  get newestConfIndex(): LogIndex {
    return this.#newestConfIndex;
  }

  /** Entries come in log order. */
  add(entry: Entry): void {
    this.#terms.add(entry.index, entry.term);
    if (entry.type === EntryType.Normal) return;
    // A copy, because the bytes may be part of a large buffer.
    this.#confChanges.set(entry.index, { ...entry, data: Uint8Array.from(entry.data) });
    this.#newestConfIndex = entry.index;
  }

  termAt(index: LogIndex): Term {
    return this.#terms.at(index);
  }

  /**
   * Substitutes the log's own conf changes into entries read back from disk. A host that forces a
   * new cluster replaces entries with conf changes of the same term, so its disk has both versions.
   */
  corrected(entries: readonly Entry[]): readonly Entry[] {
    if (entries[0]!.index > this.#newestConfIndex) return entries;
    return entries.map((entry) => this.#confChanges.get(entry.index) ?? entry);
  }

  clear(): void {
    this.#terms.clear();
    this.#confChanges.clear();
    this.#newestConfIndex = 0;
  }
}
