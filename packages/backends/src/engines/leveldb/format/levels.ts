import type { StoredRange } from "./record-cursor.ts";
import type { LiveTable } from "./version-edit.ts";

/** The tables of a store at one moment, by level. */
export class Levels {
  /** The tables of each level: newest first in level 0, and in key order in the other levels. */
  readonly #levels: readonly (readonly LiveTable[])[];

  constructor(tables: Iterable<LiveTable>) {
    const levels: LiveTable[][] = [];
    for (const table of tables) {
      while (levels.length <= table.level) levels.push([]);
      levels[table.level]!.push(table);
    }
    const [unsorted, ...sorted] = levels;
    unsorted?.sort((a, b) => b.number - a.number);
    for (const level of sorted) level.sort((a, b) => a.smallest.compare(b.smallest));
    this.#levels = levels;
  }

  /** The number of levels, up to the deepest one that has a table. */
  get count(): number {
    return this.#levels.length;
  }

  bytesOf(level: number): number {
    return (this.#levels[level] ?? []).reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  }

  /**
   * Bytes of the next level's tables that are rewritten when all levels above are compacted down.
   */
  bytesUnder(level: number): number {
    const above = this.#levels.slice(0, level + 1).flat();
    above.sort((a, b) => a.smallest.compare(b.smallest));
    let bytes = 0;
    let at = 0;
    for (const { smallest, largest, sizeBytes } of this.#levels[level + 1] ?? []) {
      while (at < above.length && above[at]!.largest.compare(smallest) < 0) at++;
      if (at < above.length && above[at]!.smallest.compare(largest) <= 0) bytes += sizeBytes;
    }
    return bytes;
  }

  /**
   * The tables that can hold keys of a range, grouped into sorted runs with the newest run first.
   * Each table of level 0 is a run, and so is each other level.
   */
  runs(range: StoredRange): (readonly LiveTable[])[] {
    const [unsorted = [], ...sorted] = this.#levels;
    const runs: (readonly LiveTable[])[] = [];
    for (const table of unsorted) {
      if (table.largest.compare(range.gte) < 0 || table.smallest.compare(range.lt) >= 0) continue;
      runs.push([table]);
    }
    for (const tables of sorted) {
      const within = tablesIn(tables, range);
      if (within.length > 0) runs.push(within);
    }
    return runs;
  }
}

/** The tables that can hold keys of the range, given sorted tables that don't overlap. */
function tablesIn(tables: readonly LiveTable[], { gte, lt }: StoredRange): readonly LiveTable[] {
  let start = 0;
  for (let end = tables.length; start < end;) {
    const middle = (start + end) >>> 1;
    if (tables[middle]!.largest.compare(gte) < 0) start = middle + 1;
    else end = middle;
  }
  let end = start;
  while (end < tables.length && tables[end]!.smallest.compare(lt) < 0) end++;
  return tables.slice(start, end);
}
