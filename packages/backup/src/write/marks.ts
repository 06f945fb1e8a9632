import type { LogIndex, MainRevision } from "@kvorum/base";
import type { Mark, TimeRun } from "../format/headers.ts";
import { backupLimits } from "../limits.ts";

/**
 * The marks of the entries that are not archived yet. A mark records the member's applied state and
 * the time, about once a second.
 */
export class Marks {
  #marks: Mark[] = [];
  readonly #addedMs = new WeakMap<Mark, number>();

  get oldest(): Mark | undefined {
    return this.#marks[0];
  }

  get newest(): Mark | undefined {
    return this.#marks.at(-1);
  }

  /** The oldest mark's age by the monotonic clock; 0 if there is none. */
  ageMs(nowMs: number): number {
    return this.oldest === undefined ? 0 : nowMs - this.#addedMs.get(this.oldest)!;
  }

  /** Adds a mark, unless its index is no higher than the newest one's. */
  add(mark: Mark, nowMs: number): void {
    if (mark.index <= (this.newest?.index ?? 0)) return;
    if (this.#marks.length >= backupLimits.marksMax) {
      this.#marks = this.#marks.filter((_, i) => i % 2 === 0);
    }
    this.#marks.push(mark);
    this.#addedMs.set(mark, nowMs);
  }

  upTo(index: LogIndex): Mark[] {
    return this.#marks.filter((mark) => mark.index <= index);
  }

  /** The first mark at or after `index`. */
  covering(index: LogIndex): Mark | undefined {
    return this.#marks.find((mark) => mark.index >= index);
  }

  dropUpTo(index: LogIndex): void {
    this.#marks = this.#marks.filter((mark) => mark.index > index);
  }
}

/**
 * Groups the revisions `first` to `last` into runs that share a time. It finds a run's end by
 * binary search, since thousands of revisions may share one.
 */
export function timeRuns(
  { first, last }: { readonly first: MainRevision; readonly last: MainRevision },
  timeOf: (revision: MainRevision) => number | undefined,
): TimeRun[] {
  const runs: TimeRun[] = [];
  for (let start = first; start <= last;) {
    const timeMs = timeOf(start);
    let end = start;
    let step = 1;
    for (; end + step <= last && timeOf(end + step) === timeMs; step *= 2) end += step;
    for (; step >= 1; step /= 2)
      if (end + step <= last && timeOf(end + step) === timeMs) end += step;
    runs.push([end, timeMs === undefined ? null : Math.round(timeMs)]);
    start = end + 1;
  }
  return runs;
}
