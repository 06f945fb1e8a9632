import { assert, type LogIndex, type Term } from "@kvorum/base";
import { type Entry, EntryType } from "../types.ts";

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

/** The terms of a range of the log, run-length encoded: terms only grow, so there are few runs. */
class TermRuns {
  readonly #runs: { readonly from: LogIndex; readonly term: Term }[] = [];

  /** Entry `index` has `term`. Entries come in order. */
  add(index: LogIndex, term: Term): void {
    if (this.#runs.at(-1)?.term !== term) this.#runs.push({ from: index, term });
  }

  at(index: LogIndex): Term {
    const run = this.#runs.findLast(({ from }) => from <= index);
    assert(run !== undefined, `the term of entry ${index} is not known any more`);
    return run.term;
  }

  clear(): void {
    this.#runs.length = 0;
  }
}
