import { copyRevision, DELETED, emptyRevision, type FoundRevision } from "../found-revision.ts";
import type { DeadRevisionSink } from "../revision-sinks.ts";
import {
  PAGE_BYTES,
  PAGE_END,
  pageEndFrom,
  RevisionCursor,
  writeRevision,
} from "./revision-cursor.ts";
import { NO_SLOT, offsetOf, SlotPool } from "./slot-pool.ts";

/**
 * All revisions of each key that has more than one (etcd's keyIndex), outside the heap. A list is
 * named by its slot, which changes when it grows or is compacted:
 *
 *     | bytes used (4) | tombstones (4) | revisions, as `RevisionCursor` reads them | unused |
 *
 * Rejected: an object with arrays for each key. That took 220 to 470 bytes of V8's heap beside the
 * key's string, and the heap ends at 4 GB.
 */
export class RevisionLists {
  readonly #pool = new SlotPool();
  readonly #cursor = new RevisionCursor();
  readonly #encoded = new Uint8Array(PAGE_BYTES);
  readonly #kept = emptyRevision();

  /** A list of this revision, to which the caller adds another. */
  begin(revision: Readonly<FoundRevision>): number {
    const list = this.#pool.take(HEAD_BYTES);
    this.#setWord(list, LENGTH, HEAD_BYTES);
    this.#setWord(list, TOMBSTONES, 0);
    return this.add(list, undefined, revision);
  }

  /**
   * @param before its last revision so far
   * @returns the list from now on
   */
  add(
    list: number,
    before: Readonly<FoundRevision> | undefined,
    revision: Readonly<FoundRevision>,
  ): number {
    const encoded = this.#encoded;
    let start = this.#word(list, LENGTH);
    let length = writeRevision(encoded, before, revision);
    if (start + length > pageEndFrom(start)) {
      start = pageEndFrom(start);
      length = writeRevision(encoded, undefined, revision);
    }
    const grown = this.#extend(list, start + length);
    const { bytes } = this.#pool.memoryOf(grown);
    for (let i = 0, to = offsetOf(grown) + start; i < length; i++) bytes[to++] = encoded[i]!;
    if (revision.created === DELETED) this.#setWord(grown, TOMBSTONES, this.tombstones(grown) + 1);
    return grown;
  }

  tombstones(list: number): number {
    return this.#word(list, TOMBSTONES);
  }

  /** Sets `cursor` before the first revision. It is valid until the list changes. */
  open(list: number, cursor: RevisionCursor): RevisionCursor {
    const start = offsetOf(list);
    const end = start + this.#word(list, LENGTH);
    return cursor.open(this.#pool.memoryOf(list).bytes, start + HEAD_BYTES, end);
  }

  /**
   * Forgets the oldest revisions as long as they are dead, and tells `dead`: a put that was
   * replaced by `at`, and a tombstone below `at`. The newest revision is left to the caller.
   * @returns the list from now on; `NO_SLOT` if only the newest is left
   */
  compact(list: number, at: number, dead: DeadRevisionSink): number {
    const cursor = this.open(list, this.#cursor);
    const kept = this.#kept;
    let tombstones = this.tombstones(list);
    let rest = NO_SLOT;
    cursor.next();
    copyRevision(cursor, kept);
    for (let isFirst = true; cursor.next(); isFirst = false) {
      const isTombstone = kept.created === DELETED;
      if (isTombstone ? kept.main >= at : cursor.main > at) {
        if (isFirst) return list;
        rest = this.#copyRest(list);
        this.#setWord(rest, TOMBSTONES, tombstones);
        break;
      }
      dead.add(kept.main, kept.sub, isTombstone);
      if (isTombstone) tombstones--;
      copyRevision(cursor, kept);
    }
    this.#pool.free(list);
    // The cursor must not retain a large block that was freed.
    cursor.openAlone(kept);
    return rest;
  }

  /** A new list of `#kept` and all from the cursor on. Later pages are copied as they are. */
  #copyRest(list: number): number {
    const cursor = this.#cursor;
    const pageEnd = pageEndFrom(cursor.position);
    let rest = this.begin(this.#kept);
    do {
      rest = this.add(rest, this.#kept, cursor);
      copyRevision(cursor, this.#kept);
    } while (cursor.next() && cursor.position <= pageEnd);
    const end = offsetOf(list) + this.#word(list, LENGTH);
    if (end <= pageEnd) return rest;
    const pages = this.#pool.memoryOf(list).bytes.subarray(pageEnd, end);
    const start = pageEndFrom(this.#word(rest, LENGTH));
    rest = this.#extend(rest, start + pages.length);
    this.#pool.memoryOf(rest).bytes.set(pages, offsetOf(rest) + start);
    return rest;
  }

  /**
   * Makes it `length` bytes long. Its last page ends where it did, unless the caller writes there.
   * @returns the list from now on
   */
  #extend(list: number, length: number): number {
    const pool = this.#pool;
    const used = this.#word(list, LENGTH);
    const { slotBytes, bytes } = pool.memoryOf(list);
    let grown = list;
    if (length > slotBytes) {
      grown = pool.take(length);
      const start = offsetOf(list);
      pool.memoryOf(grown).bytes.set(bytes.subarray(start, start + used), offsetOf(grown));
      pool.free(list);
    }
    pool.memoryOf(grown).bytes[offsetOf(grown) + used] = PAGE_END;
    this.#setWord(grown, LENGTH, length);
    return grown;
  }

  #word(list: number, word: Word): number {
    return this.#pool.memoryOf(list).words[(offsetOf(list) >> 2) + word]!;
  }

  #setWord(list: number, word: Word, value: number): void {
    this.#pool.memoryOf(list).words[(offsetOf(list) >> 2) + word] = value;
  }
}

const LENGTH = 0;
const TOMBSTONES = 1;
type Word = typeof LENGTH | typeof TOMBSTONES;
const HEAD_BYTES = 8;
