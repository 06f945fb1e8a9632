import { openSync, readSync } from "node:fs";
import { messageOf } from "@kvorum/base";
import { linuxFunction, nodeClock } from "@kvorum/base/node";
import {
  READ_AHEAD_GAP,
  READ_AHEAD_KEYS_MAX,
  READ_AHEAD_KEYS_MIN,
  READ_AHEAD_LEVELS_MAX,
  READ_AHEAD_PAGES_MAX,
} from "../limits.ts";
import { type Hint, HintWindow } from "./hint-window.ts";

/** A file of pages, which are counted from 0. */
export interface HintedFile {
  readonly descriptor: number;
  readonly pageBytes: number;
}

/** A B-tree in such a file, with just enough to follow the path to a key. */
export interface PagedTree<Key> extends HintedFile {
  readonly root: number;
  /**
   * The pages that `page` points to for `key`: first the next on the path, then others that will be
   * read with it. Empty at the end of the path. Must not throw, whatever bytes the page holds.
   */
  next(page: Buffer, key: Key): readonly number[];
  /** Whether paths end at the pages that this one points to. */
  isLeaf(page: Buffer): boolean;
}

/** Asks the OS to prefetch a byte range of a file, and returns at once. */
export type Advise = (descriptor: number, position: number, bytes: number) => void;

type Warn = ((message: string) => void) | undefined;

export interface ReadAheadOptions {
  /** Called once if the OS supports prefetching, but loading the call for it fails. */
  readonly warn: Warn;
  /** Requests are waiting for these pages, so all hints are issued at once. */
  readonly isUrgent?: boolean;
  /** For tests: replaces the system call. */
  readonly advise?: Advise;
  /** For tests: replaces the count of blocks that the process has read from disks. */
  readonly diskReads?: () => number;
  /** For tests: replaces the window that uses the real clock and files. */
  readonly window?: HintWindow;
}

/**
 * Prefetches the pages on the paths to many keys into the OS cache, one tree level at a time. LMDB
 * and SQLite read one page after another and wait for the disk each time. On one disk that took 60
 * us per page, and prefetching took 10. With 16 reads in Node's thread pool it took 20, at three
 * times the CPU time.
 *
 * It only gives hints: no result depends on the pages it reads, so they may be stale or corrupt.
 */
export class ReadAhead {
  readonly #options: ReadAheadOptions;
  readonly #window: HintWindow;
  #advise: Advise | "missing" | undefined;
  #diskReads = -1;

  constructor(options: ReadAheadOptions) {
    this.#options = options;
    this.#window = options.window ?? new HintWindow({ clock: nodeClock });
    this.#advise = options.advise;
  }

  /**
   * Whether prefetching pays for this many keys. A cached store would lose microseconds per key.
   */
  pays(keys: number): boolean {
    return keys >= READ_AHEAD_KEYS_MIN && this.isReadingDisk();
  }

  /** Whether something has come from a disk since the last call, and `isPossible`. */
  isReadingDisk(): boolean {
    const before = this.#diskReads;
    this.#diskReads = this.diskReads();
    return this.#diskReads !== before && this.isPossible();
  }

  diskReads(): number {
    return this.#options.diskReads?.() ?? diskReads();
  }

  /** Whether the system takes hints. The first call loads a library, which takes some 10 ms. */
  isPossible(): boolean {
    this.#advise ??= loadAdvise(this.#options.warn);
    return this.#advise !== "missing";
  }

  /**
   * Prefetches for `keys`; of very many, only the first. Returns when the leaves are cached and the
   * pages that they point to are in flight. Needs `isPossible`.
   */
  walk<Key>(tree: PagedTree<Key>, keys: readonly Key[]): void {
    const { descriptor, pageBytes } = tree;
    const page = Buffer.allocUnsafe(pageBytes);
    const gapBytes = this.#options.isUrgent ? 0 : READ_AHEAD_GAP.bytes;
    let paths = new Map([[tree.root, keys.slice(0, READ_AHEAD_KEYS_MAX)]]);
    for (let level = 0; level < READ_AHEAD_LEVELS_MAX && paths.size > 0; level++) {
      const below = new Map<number, Key[]>();
      const advised = new Set<number>();
      for (const [number, passing] of paths) {
        if (advised.size >= READ_AHEAD_PAGES_MAX) break;
        if (readSync(descriptor, page, 0, pageBytes, number * pageBytes) < pageBytes) continue;
        for (const key of passing) {
          const pages = tree.next(page, key).filter((next) => isPosition(next * pageBytes));
          for (const next of pages) advised.add(next);
          if (pages.length === 0 || tree.isLeaf(page)) continue;
          const others = below.get(pages[0]!);
          if (others === undefined) below.set(pages[0]!, [key]);
          else others.push(key);
        }
      }
      this.advisePages(tree, Float64Array.from(advised).sort(), gapBytes);
      paths = below;
    }
  }

  /** Issues one hint. Needs `isPossible`. */
  advise(descriptor: number, position: number, bytes: number): void {
    (this.#advise as Advise)(descriptor, position, bytes);
  }

  /**
   * Prefetches pages in the given order. Adjacent pages share one hint, which is one disk request.
   * Unless `isUrgent`, waits for the disk in between. Needs `isPossible`.
   * @param gapBytes pages at most this far apart count as adjacent
   */
  advisePages({ descriptor, pageBytes }: HintedFile, pages: ArrayLike<number>, gapBytes = 0): void {
    const hints = hintsFor(pages, { pageBytes, gapBytes });
    const given = this.#options.isUrgent ? hints : this.#window.paced(descriptor, hints);
    for (const { position, bytes } of given) this.advise(descriptor, position, bytes);
  }
}

/** Blocks of 512 bytes that all threads of the process have read from disks so far. */
export function diskReads(): number {
  return process.resourceUsage().fsRead;
}

/** Why a record is prefetched: a deletion needs few pages of a large value, a read needs all. */
export type Purpose = "delete" | "read";

/**
 * Opens a file for `PagedTree`. Undefined if descriptors have run out, which must not fail a store.
 */
export function openForHints(path: string): number | undefined {
  try {
    return openSync(path, "r");
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "EMFILE" || code === "ENFILE") return undefined;
    throw error;
  }
}

/** `count` consecutive page numbers from `first`, capped at what `ReadAhead` would take. */
export function pagesFrom(first: number, count: number): number[] {
  return Array.from({ length: Math.min(count, READ_AHEAD_PAGES_MAX) }, (_, i) => first + i);
}

function hintsFor(
  pages: ArrayLike<number>,
  { pageBytes, gapBytes }: { readonly pageBytes: number; readonly gapBytes: number },
): Hint[] {
  const hints: Hint[] = [];
  for (let i = 0; i < pages.length;) {
    const position = pages[i++]! * pageBytes;
    let bytes = pageBytes;
    for (; i < pages.length; i++) {
      const gap = pages[i]! * pageBytes - (position + bytes);
      const longer = bytes + gap + pageBytes;
      const isNear = gap > 0 && gap <= gapBytes && longer <= READ_AHEAD_GAP.requestBytesMax;
      if (gap !== 0 && !isNear) break;
      bytes = longer;
    }
    if (isPosition(position)) hints.push({ position, bytes });
  }
  return hints;
}

function isPosition(position: number): boolean {
  return position >= 0 && Number.isSafeInteger(position);
}

/** Source: fcntl.h of Linux. */
const POSIX_FADV_WILLNEED = 3;

function loadAdvise(warn: Warn): Advise | "missing" {
  try {
    const fadvise = linuxFunction("int posix_fadvise(int, int64_t, int64_t, int)");
    if (fadvise === undefined) return "missing";
    // A hint that is refused changes nothing.
    return (descriptor, position, bytes) =>
      fadvise(descriptor, position, bytes, POSIX_FADV_WILLNEED);
  } catch (error) {
    // A thread loads it amid its work, when descriptors may be short. No commit may fail for a hint.
    warn?.(
      `can't prefetch, so reads from the disk take longer: ${messageOf(error).split("\n", 1)[0]}`,
    );
    return "missing";
  }
}
