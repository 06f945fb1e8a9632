import type { DeadRevisionSink } from "../key-index/revision-sinks.ts";
import { lastAtOrBelow } from "../record/last-at-or-below.ts";

/** Multiplier of the packed main revision: above any `2 * sub`, plus 1 for a tombstone. */
const MAIN_FACTOR = 2 ** 34;
/** A part of this size is split, so that sorting one takes a fraction of a millisecond. */
const PART_ITEMS_MAX = 2 ** 13;

interface Part {
  readonly firstMain: number;
  items: Float64Array;
  count: number;
}

/** Ascending: `parts[i]` has the numbers from `leasts[i]` on. */
interface Group {
  readonly leasts: number[];
  readonly parts: Part[];
}

/**
 * Revisions that are gathered by key, and then searched or returned in revision order: those that a
 * compaction deletes, or that a hash counts. Deleting in that order changes the fewest pages of an
 * engine. A key's oldest records also go first, so an interrupted compaction never leaves a put
 * behind whose tombstone is gone.
 *
 * They take 8 to 16 bytes each, outside the heap: a first compaction may find a hundred million.
 */
export class RevisionSet implements DeadRevisionSink {
  readonly #groupMains: number;
  readonly #groups = new Map<number, Group>();
  #ordered: Part[] | undefined;
  #count = 0;
  #sortedParts = 0;
  /** The position at which `take` continues. */
  readonly #next = { part: 0, item: 0 };

  /**
   * @param groupMains main revisions per group, up to 2^18. Within a group, a revision is packed
   *   into one sortable number. Each group takes some 500 bytes, so a sparse set needs large ones.
   */
  constructor(groupMains = 2 ** 12) {
    this.#groupMains = groupMains;
  }

  get count(): number {
    return this.#count;
  }

  add(main: number, sub: number, isTombstone: boolean): void {
    const firstMain = main - (main % this.#groupMains);
    let group = this.#groups.get(firstMain);
    if (group === undefined) {
      group = { leasts: [0], parts: [{ firstMain, items: new Float64Array(8), count: 0 }] };
      this.#groups.set(firstMain, group);
    }
    const item = itemOf(main - firstMain, sub) + Number(isTombstone);
    const place = lastAtOrBelow(group.leasts, group.leasts.length, item);
    const part = group.parts[place]!;
    if (part.count === part.items.length) {
      const items = new Float64Array(2 * part.count);
      items.set(part.items);
      part.items = items;
    }
    part.items[part.count++] = item;
    this.#count++;
    if (part.count === PART_ITEMS_MAX) split(group, place);
  }

  /** Sorts about `most` revisions. Nothing may be added afterwards. @returns true when done */
  sortSome(most: number): boolean {
    this.#ordered ??= [...this.#groups].sort(([a], [b]) => a - b).flatMap(([, { parts }]) => parts);
    for (let left = most; left > 0 && this.#sortedParts < this.#ordered.length;) {
      const { items, count } = this.#ordered[this.#sortedParts++]!;
      items.subarray(0, count).sort();
      left -= count;
    }
    return this.#sortedParts === this.#ordered.length;
  }

  /** Whether the put of this revision is among them, once all are sorted. */
  hasPut(main: number, sub: number): boolean {
    const firstMain = main - (main % this.#groupMains);
    const group = this.#groups.get(firstMain);
    if (group === undefined) return false;
    const item = itemOf(main - firstMain, sub);
    const { items, count } = group.parts[lastAtOrBelow(group.leasts, group.leasts.length, item)]!;
    return items[lastAtOrBelow(items, count, item)] === item;
  }

  /** Passes the next `count` revisions to `visitor`. Sorting must be complete. */
  take(count: number, visitor: (main: number, sub: number, isTombstone: boolean) => void): void {
    const next = this.#next;
    for (let i = 0; i < count; i++) {
      const part = this.#ordered![next.part]!;
      const item = part.items[next.item++]!;
      const mains = Math.floor(item / MAIN_FACTOR);
      const place = item - mains * MAIN_FACTOR;
      visitor(part.firstMain + mains, Math.floor(place / 2), place % 2 === 1);
      if (next.item < part.count) continue;
      next.part++;
      next.item = 0;
    }
  }
}

/** @param mains the distance from the group's first main revision */
function itemOf(mains: number, sub: number): number {
  return mains * MAIN_FACTOR + 2 * sub;
}

function split({ leasts, parts }: Group, place: number): void {
  const part = parts[place]!;
  part.count = PART_ITEMS_MAX / 2;
  const items = part.items.sort().slice(part.count);
  leasts.splice(place + 1, 0, items[0]!);
  parts.splice(place + 1, 0, { ...part, items });
}
