import { DELETED, emptyRevision } from "../../key-index/found-revision.ts";
import type { EntryTable } from "../../key-index/packed/entry-table.ts";
import { IndexFiller } from "../../key-index/packed/index-filler.ts";
import type { KeyLeaf } from "../../key-index/packed/key-leaf.ts";
import type { RevisionCursor } from "../../key-index/packed/revision-cursor.ts";
import { TreeIndex } from "../../key-index/tree-index.ts";
import { PayloadReader, type PayloadWriter } from "./payload.ts";

/**
 * Entries of the index as they were at one revision, in key order:
 *
 *     characters shared with the key before | the other ones
 *     number of generations; 0 for a key that was put once, of which only the revision follows
 *     of each generation: creation, version, 2 * revisions + whether it is over,
 *       main and sub of each revision
 *     lease
 *
 * As in etcd, a generation of a key lasts from its creation to its tombstone. The version is that
 * of the generation's last revision, a tombstone included. Within a generation, a main revision is
 * stored as its distance from the one before.
 */
export class EntryWriter {
  readonly #into: PayloadWriter;
  readonly #at: number;
  /** The three numbers that begin each generation of the key that is being written. */
  readonly #heads: number[] = [];
  /** The position of the key written last. */
  #leaf: KeyLeaf | undefined;
  #index = 0;

  /**
   * A writer is valid only while the index does not change; after that, make a new one.
   * @param at later revisions are left out, and keys that did not exist by then
   */
  constructor(into: PayloadWriter, at: number) {
    this.#into = into;
    this.#at = at;
  }

  write(leaf: KeyLeaf, i: number, entries: EntryTable): void {
    const into = this.#into;
    const handle = leaf.valueAt(i);
    if (handle > this.#at) return;
    if (handle >= 0) {
      this.#key(leaf, i);
      into.number(0);
      into.number(handle);
      return;
    }
    const generations = this.#gatherGenerations(entries.revisions(handle));
    if (generations === 0) return;
    this.#key(leaf, i);
    into.number(generations);
    const cursor = entries.revisions(handle);
    for (let generation = 0; generation < generations; generation++)
      this.#writeGeneration(cursor, generation);
    // The index has forgotten the lease of a key that has changed since; a start finds that change.
    into.number64(cursor.next() ? 0n : entries.leaseOf(handle));
  }

  /** Fills `#heads`. @returns the number of generations */
  #gatherGenerations(cursor: RevisionCursor): number {
    const heads = this.#heads;
    let at = -HEAD_NUMBERS;
    for (let count = 1; cursor.next() && cursor.main <= this.#at; count++) {
      const { isTombstone } = cursor;
      if (count === 1) at += HEAD_NUMBERS;
      if (count === 1 || !isTombstone) {
        heads[at] = isTombstone ? 0 : cursor.created;
        heads[at + 1] = cursor.version;
      }
      heads[at + 1]! += Number(isTombstone);
      heads[at + 2] = 2 * count + Number(isTombstone);
      if (isTombstone) count = 0;
    }
    return at / HEAD_NUMBERS + 1;
  }

  #writeGeneration(cursor: RevisionCursor, generation: number): void {
    const into = this.#into;
    const at = HEAD_NUMBERS * generation;
    for (let i = 0; i < HEAD_NUMBERS; i++) into.number(this.#heads[at + i]!);
    let previous = 0;
    for (let left = Math.floor(this.#heads[at + 2]! / 2); left > 0; left--) {
      cursor.next();
      into.number(cursor.main - previous);
      into.number(cursor.sub);
      previous = cursor.main;
    }
  }

  /** The first key of a leaf is written in full. */
  #key(leaf: KeyLeaf, i: number): void {
    const shared = leaf === this.#leaf ? leaf.sharedLength(i, { earlier: this.#index }) : 0;
    this.#into.number(shared);
    this.#into.number(leaf.keyLengthAt(i) - shared);
    leaf.copyKey(i, this.#into.characters, shared);
    this.#leaf = leaf;
    this.#index = i;
  }
}

const HEAD_NUMBERS = 3;

/** Makes an index of the payloads that an `EntryWriter` wrote, without a string for each key. */
export class EntryReader {
  readonly #filler = new IndexFiller();
  readonly sample = new KeySample(this.#filler.keys);
  readonly #revision = emptyRevision();

  read(payload: Buffer): void {
    const filler = this.#filler;
    for (const from = new PayloadReader(payload); !from.isAtEnd;) {
      filler.keys.beginKey(from.number());
      from.copyText(filler.keys.characters);
      const generations = from.number();
      const handle = generations === 0 ? from.number() : this.#readGenerations(from, generations);
      this.sample.add(generations === 0 ? handle : this.#revision.main);
      filler.endKey(handle);
    }
  }

  /** No more payloads come. */
  end(): TreeIndex {
    return new TreeIndex(this.#filler.end());
  }

  /** @returns the key's handle */
  #readGenerations(from: PayloadReader, generations: number): number {
    const revision = this.#revision;
    let handle: number | undefined;
    for (let generation = 1; generation <= generations; generation++) {
      const created = from.number();
      const version = from.number();
      const countAndEnd = from.number();
      revision.main = 0;
      for (let later = Math.floor(countAndEnd / 2) - 1; later >= 0; later--) {
        const isTombstone = later === 0 && countAndEnd % 2 === 1;
        revision.main += from.number();
        revision.sub = from.number();
        revision.created = isTombstone ? DELETED : created;
        // A store that has lost a tombstone has more puts in a generation than versions.
        revision.version = isTombstone ? 0 : Math.max(0, version - later);
        const lease = later === 0 && generation === generations ? from.number64() : 0n;
        handle = this.#filler.entries.add(handle, revision, lease);
      }
    }
    return handle!;
  }
}

/** Samples keys evenly from a checkpoint as it is read, plus the most recently changed key. */
class KeySample {
  readonly #reading: { readonly key: string };
  #keys: string[] = [];
  #step = 1;
  #seen = 0;
  #newestKey: string | undefined;
  #newestMain = -1;

  /** @param reading builds the key that is being read, on demand */
  constructor(reading: { readonly key: string }) {
    this.#reading = reading;
  }

  get keys(): readonly string[] {
    return this.#newestKey === undefined ? [] : [...this.#keys, this.#newestKey];
  }

  /** @param main the newest revision of the key that is being read */
  add(main: number): void {
    if (main > this.#newestMain) {
      this.#newestMain = main;
      this.#newestKey = this.#reading.key;
    }
    if (this.#seen++ % this.#step !== 0 || this.#keys.push(this.#reading.key) < KEYS_MAX) return;
    this.#keys = this.#keys.filter((_, i) => i % 2 === 0);
    this.#step *= 2;
  }
}

const KEYS_MAX = 64;
