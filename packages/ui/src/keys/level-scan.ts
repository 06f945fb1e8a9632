import { type Bytes, firstKeyFrom, NO_END, prefixEnd } from "../api/bytes.ts";
import type { KeyRange, KeysRequest, KeysResponse, KeyValue } from "../api/store.ts";

/** All keys under `prefix`, which ends with the separator. */
export interface Folder {
  readonly kind: "folder";
  readonly prefix: Bytes;
  readonly count: number;
}

export interface Leaf {
  readonly kind: "key";
  /** Without its value. */
  readonly kv: KeyValue;
}

export type Entry = Folder | Leaf;

export interface Level extends KeyRange {
  /** What the level's keys have in common and its entries don't repeat. */
  readonly prefix: Bytes;
  readonly separator: Bytes;
}

/** The next request of a scan: keys, and how many there are in the folder that was passed last. */
export interface ScanStep {
  readonly keys: KeysRequest;
  readonly countOf: KeyRange | undefined;
}

/** A request costs the cluster about as much for this many keys as for one. */
const KEYS_MIN = 16;
const KEYS_MAX = 512;

/**
 * Lists one level of the tree without reading the levels below it:
 *
 * ```
 *  /a/1  /a/2  …  /a/900000  /b/1  …        level of "/"
 *  ^ key: folder /a/         ^ next request: from behind all that begins with /a/
 * ```
 *
 * The server counts all keys in a requested range, whatever the limit. So each jump first searches
 * only names that begin like the last one, and widens the range if it finds none.
 */
export class LevelScan {
  readonly #level: Level;
  #at: Bytes;
  /** The folder that the scan has skipped, and whose keys are not counted yet. */
  #open: Bytes | undefined;
  /** The prefix that bounds the next request. */
  #near: Bytes;
  /** Requests without a key since the last one that had some. */
  #misses = 0;
  #limit = KEYS_MIN;
  #isOver = false;

  constructor(level: Level) {
    this.#level = level;
    this.#at = level.start;
    this.#near = level.prefix;
  }

  /** Whether the level has been seen whole. */
  get isOver(): boolean {
    return this.#isOver && this.#open === undefined;
  }

  /** Not to be asked for once the scan is over. */
  step(): ScanStep {
    const { end } = this.#reach();
    return {
      // Once the last folder has been passed, only its count is missing.
      // The request stays within the level all the same, since the user may read nothing beyond it.
      keys: this.#isOver
        ? { start: this.#level.start, end: `${this.#level.start}\0`, limit: 1 }
        : { start: this.#at, end, limit: this.#limit },
      countOf: this.#open === undefined ? undefined : within(this.#level, this.#open),
    };
  }

  /** @returns the entries that the response to the last step adds, in order */
  take({ keys, hasMore }: Pick<KeysResponse, "keys" | "hasMore">, count: number): Entry[] {
    const entries: Entry[] = [];
    if (this.#open !== undefined) {
      entries.push({ kind: "folder", prefix: this.#open, count });
      this.#open = undefined;
    }
    if (this.#isOver) return entries;
    const asked = this.#reach();
    const before = entries.length;
    for (let i = 0; i < keys.length;) i = this.#pass(keys, i, hasMore, entries);
    const isDense = entries.length - before > 1;
    this.#limit = isDense ? Math.min(4 * this.#limit, KEYS_MAX) : KEYS_MIN;
    if (!hasMore) this.#goBehind(asked);
    else this.#misses = 0;
    return entries;
  }

  /** Takes the key at `i` with all behind it that belong to its folder; returns where to go on. */
  #pass(keys: readonly KeyValue[], i: number, hasMore: boolean, entries: Entry[]): number {
    const kv = keys[i]!;
    const folder = folderOf(kv.key, this.#level);
    if (folder === undefined) {
      entries.push({ kind: "key", kv });
      this.#at = `${kv.key}\0`;
      return i + 1;
    }
    let next = i + 1;
    while (next < keys.length && keys[next]!.key.startsWith(folder)) next++;
    const isWhole = next < keys.length || !hasMore;
    if (isWhole) entries.push({ kind: "folder", prefix: folder, count: next - i });
    else this.#open = folder;
    this.#near = this.#guess(folder);
    this.#moveTo(prefixEnd(folder));
    return next;
  }

  /**
   * Guesses a prefix of the next folder. Numbered names are assumed to continue: after node-08/
   * comes node-09/. Otherwise the guess is the prefix that this folder shares with the previous
   * one.
   */
  #guess(folder: Bytes): Bytes {
    const { prefix, separator } = this.#level;
    const name = folder.slice(0, folder.length - separator.length);
    // Never the whole name: what follows has another one.
    const lengthMax = name.length - 1;
    const common = Math.max(prefix.length, Math.min(commonLength(this.#at, folder), lengthMax));
    const isFirst = this.#at.length <= common;
    const counts = isFirst || this.#at.charCodeAt(common) === folder.charCodeAt(common) - 1;
    return counts ? nextOf(name) : folder.slice(0, common);
  }

  /** Where the next request ends, and the prefix that this end was derived from. */
  #reach(): { readonly near: Bytes; readonly end: Bytes } {
    const isWide = this.#near.length <= this.#level.prefix.length;
    const end = isWide ? this.#level.end : earlierEnd(prefixEnd(this.#near), this.#level.end);
    return { near: this.#near, end };
  }

  /**
   * Called when the requested range has no more keys. Drops the prefix's last character and
   * increments the one before, as node-010/ follows node-009/. Repeated misses drop more and more.
   */
  #goBehind({ near, end }: { readonly near: Bytes; readonly end: Bytes }): void {
    const places = Math.max(1, 2 ** (this.#misses++ - 2));
    const shorter = near.slice(0, Math.max(near.length - places, this.#level.prefix.length));
    this.#near = shorter.length > this.#level.prefix.length ? nextOf(shorter) : shorter;
    this.#moveTo(end);
  }

  #moveTo(at: Bytes): void {
    this.#at = at;
    this.#isOver = at === NO_END || (this.#level.end !== NO_END && at >= this.#level.end);
  }
}

/**
 * The folder on this level that holds the key, with the separator at its end. Separators at the
 * beginning belong to the name, so that "/a/b" is below "/a/" and not below one without a name.
 */
export function folderOf(
  key: Bytes,
  { prefix, separator }: Pick<Level, "prefix" | "separator">,
): Bytes | undefined {
  if (separator === "") return undefined;
  let at = prefix.length;
  while (key.startsWith(separator, at)) at += separator.length;
  const end = key.indexOf(separator, at);
  return end < 0 ? undefined : key.slice(0, end + separator.length);
}

/** The parts of the ranges that begin with `prefix`. */
export function rangesWithin(ranges: readonly KeyRange[], prefix: Bytes): KeyRange[] {
  return ranges
    .map((range) => within(range, prefix))
    .filter(({ start, end }) => end === NO_END || start < end);
}

/** Whether one of the ranges holds every key that begins with `prefix`. */
export function coversPrefix(ranges: readonly KeyRange[], prefix: Bytes): boolean {
  return rangesWithin(ranges, prefix).some(
    ({ start, end }) => start <= firstKeyFrom(prefix) && end === prefixEnd(prefix),
  );
}

/** The part of the level that begins with `prefix`. */
function within({ start, end }: KeyRange, prefix: Bytes): KeyRange {
  const first = prefix > start ? prefix : start;
  return { start: first, end: earlierEnd(prefixEnd(prefix), end) };
}

function earlierEnd(a: Bytes, b: Bytes): Bytes {
  if (a === NO_END) return b;
  return b === NO_END || a < b ? a : b;
}

/** "node-1" after "node-0"; after the last byte there is none, and the text itself has to do. */
function nextOf(text: Bytes): Bytes {
  const last = text.charCodeAt(text.length - 1);
  return last < 0xff ? text.slice(0, -1) + String.fromCharCode(last + 1) : text;
}

export function commonLength(a: Bytes, b: Bytes): number {
  let length = 0;
  while (length < a.length && a[length] === b[length]) length++;
  return length;
}
