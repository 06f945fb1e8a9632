import { assert, writeVarint } from "@kvorum/base";
import { copyRevision, DELETED, type FoundRevision, isCreation } from "../found-revision.ts";
import { asInteger } from "./as-integer.ts";

/**
 * Reads the revisions of one key, oldest first; its fields are those of the current one.
 *
 * A revision is a few varints. `distance` is from the main revision of the one before:
 *
 *     1, distance, sub                     a tombstone
 *     2, distance, sub                     a put that creates the key
 *     3, distance, sub                     the next version
 *     4, distance, sub, created, version   any other put
 *     5 + distance                         the next version at sub 0: the usual one, 1 to 4 bytes
 *
 * They stand in pages of 64 bytes, and a 0 ends a page early. A page's first revision is written
 * as if there were none before it, so a search bisects the pages and decodes only one.
 */
export class RevisionCursor implements FoundRevision {
  main = 0;
  sub = 0;
  created = DELETED;
  version = 0;
  #bytes: Uint8Array = NO_BYTES;
  #at = 0;
  #end = 0;
  #isAhead = false;

  get isTombstone(): boolean {
    return this.created === DELETED;
  }

  /** Where the current revision ends. */
  get position(): number {
    return this.#at;
  }

  /** Stands before the revisions in `bytes[start, end)`, whose pages end at multiples of 64. */
  open(bytes: Uint8Array, start: number, end: number): this {
    this.#bytes = bytes;
    this.#at = start;
    this.#end = end;
    this.#isAhead = false;
    this.main = 0;
    return this;
  }

  /** Stands before this single revision. */
  openAlone(revision: Readonly<FoundRevision>): this {
    this.open(NO_BYTES, 0, 0);
    copyRevision(revision, this);
    this.#isAhead = true;
    return this;
  }

  /** Before the first `next`: skips to the page with the last revision at or below `main`. */
  skipTowards(main: number): this {
    const start = this.#at;
    let low = start >> PAGE_BITS;
    let high = (this.#end - 1) >> PAGE_BITS;
    while (low < high) {
      const middle = (low + high + 1) >> 1;
      this.#at = (middle << PAGE_BITS) + 1;
      if (this.#varint() <= main) low = middle;
      else high = middle - 1;
    }
    this.#at = Math.max(start, low << PAGE_BITS);
    return this;
  }

  /** @returns false at the end, where it keeps the fields of the last revision */
  next(): boolean {
    if (this.#at >= this.#end) {
      const wasAhead = this.#isAhead;
      this.#isAhead = false;
      return wasAhead;
    }
    if (this.#bytes[this.#at] === PAGE_END) this.#at = pageEndFrom(this.#at);
    if (this.#at % PAGE_BYTES === 0) this.main = 0;
    const tag = this.#varint();
    this.main += tag >= USUAL ? tag - USUAL : this.#varint();
    this.sub = tag >= USUAL ? 0 : this.#varint();
    if (tag >= USUAL || tag === NEXT) this.version++;
    else if (tag === OTHER) {
      this.created = this.#varint();
      this.version = this.#varint();
    } else {
      this.created = tag === CREATION ? this.main : DELETED;
      this.version = tag === CREATION ? 1 : 0;
    }
    return true;
  }

  #varint(): number {
    const bytes = this.#bytes;
    let at = this.#at;
    let value = 0;
    for (let scale = 1, byte = 0x80; byte >= 0x80; scale *= 0x80) {
      byte = bytes[at++]!;
      value += (byte & 0x7f) * scale;
    }
    this.#at = at;
    return asInteger(value);
  }
}

/**
 * Writes a revision at the start of `into`, in less than a page. Positional, since each put does
 * it.
 * @param before undefined for the first of a page
 * @returns its length
 */
export function writeRevision(
  into: Uint8Array,
  before: Readonly<FoundRevision> | undefined,
  revision: Readonly<FoundRevision>,
): number {
  const { sub, created, version } = revision;
  const distance = revision.main - (before?.main ?? 0);
  assert(distance >= 0, "the revisions of a key ascend");
  const isNext = before?.created === created && version === before.version + 1;
  if (isNext && sub === 0 && distance < USUAL_DISTANCES)
    return writeVarint(into, 0, USUAL + distance);
  if (created === DELETED) into[0] = TOMBSTONE;
  else if (isNext) into[0] = NEXT;
  else into[0] = isCreation(revision) ? CREATION : OTHER;
  const end = writeVarint(into, writeVarint(into, 1, distance), sub);
  return into[0] === OTHER ? writeVarint(into, writeVarint(into, end, created), version) : end;
}

/** The first multiple of `PAGE_BYTES` at or above `at`. */
export function pageEndFrom(at: number): number {
  return (at + PAGE_BYTES - 1) & -PAGE_BYTES;
}

const PAGE_BITS = 6;
export const PAGE_BYTES = 1 << PAGE_BITS;
export const PAGE_END = 0;
const TOMBSTONE = 1;
const CREATION = 2;
const NEXT = 3;
const OTHER = 4;
const USUAL = 5;
/** Keeps the sum with `USUAL` a safe integer. */
const USUAL_DISTANCES = 2 ** 30;
const NO_BYTES = new Uint8Array(0);
