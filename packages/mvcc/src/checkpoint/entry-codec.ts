import type { FoundRevision } from "../found-revision.js";
import { type Generation, KeyIndex } from "../key-index.js";
import type { EntryTable } from "../packed/entry-table.js";
import { IndexFiller } from "../packed/index-filler.js";
import type { KeyLeaf } from "../packed/key-leaf.js";
import { TreeIndex } from "../tree-index.js";
import { KeySample } from "./key-sample.js";
import { PayloadReader, type PayloadWriter } from "./payload.js";

/**
 * Entries of the index as they were at one revision, in key order:
 *
 *     characters shared with the key before | the other ones
 *     number of lives; 0 for a key that was put once, of which only the revision follows
 *     of each life: creation, version, 2 * revisions + whether it is over, main and sub of each
 *     lease
 *
 * A main revision is stored as its distance from the one before.
 */
export class EntryWriter {
  readonly #into: PayloadWriter;
  readonly #at: number;
  readonly #found: FoundRevision = { main: 0, sub: 0, created: 0, version: 0 };
  /** Where the key stands that was written last. */
  #leaf: KeyLeaf | undefined;
  #place = 0;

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
    if (handle >= 0 || entries.isRow(handle)) {
      if (!entries.find(handle, this.#at, this.#found)) return;
      this.#key(leaf, i);
      if (handle < 0) writeAlone(into, this.#found, entries.leaseOf(handle));
      else {
        into.number(0);
        into.number(handle);
      }
      return;
    }
    const entry = entries.object(handle) ?? entries.unpack(leaf.keyAt(i), handle);
    const generations = entry.generationsAt(this.#at);
    if (generations.length === 0) return;
    this.#key(leaf, i);
    into.number(generations.length);
    for (const generation of generations) writeGeneration(into, generation);
    // The index has forgotten the lease of a key that has changed since; a start finds that change.
    into.number64(entry.isLive && entry.main <= this.#at ? entry.lease : 0n);
  }

  /** The first of a leaf is written whole. */
  #key(leaf: KeyLeaf, i: number): void {
    const shared = leaf === this.#leaf ? leaf.sharedLength(i, { earlier: this.#place }) : 0;
    this.#into.number(shared);
    this.#into.number(leaf.keyLengthAt(i) - shared);
    leaf.copyKey(i, this.#into.characters, shared);
    this.#leaf = leaf;
    this.#place = i;
  }
}

/** Makes an index of the payloads that an `EntryWriter` wrote. Only a key with a history gets a string. */
export class EntryReader {
  readonly #filler = new IndexFiller();
  readonly sample = new KeySample(this.#filler.keys);
  readonly #newest: FoundRevision = { main: 0, sub: 0, created: 0, version: 0 };

  read(payload: Buffer): void {
    const filler = this.#filler;
    for (const from = new PayloadReader(payload); !from.isAtEnd; ) {
      filler.keys.beginKey(from.number());
      from.copyText(filler.keys.characters);
      const lives = from.number();
      if (lives === 0) {
        const main = from.number();
        this.sample.add(main);
        filler.endKey(main);
      } else if (lives === 1) this.#readLife(from);
      else this.#endLives(from, readGenerations(from, lives));
    }
  }

  /** No more payloads come. */
  end(): TreeIndex {
    return new TreeIndex(this.#filler.end());
  }

  /** Most keys have a single life, compacted down to its newest revision. */
  #readLife(from: PayloadReader): void {
    const newest = this.#newest;
    newest.created = from.number();
    newest.version = from.number();
    const countAndEnd = from.number();
    if (countAndEnd !== ONE_REVISION) {
      const { created, version } = newest;
      this.#endLives(from, [readRevisions(from, { created, version, countAndEnd })]);
      return;
    }
    newest.main = from.number();
    newest.sub = from.number();
    this.sample.add(newest.main);
    this.#filler.endKeyAlone(newest, from.number64());
  }

  #endLives(from: PayloadReader, lives: readonly Generation[]): void {
    const entry = KeyIndex.ofGenerations(this.#filler.keys.key, lives, from.number64());
    this.sample.add(entry.main);
    this.#filler.endKey(entry);
  }
}

/** One life with one revision, as `writeGeneration` would write it, and its lease. */
function writeAlone(into: PayloadWriter, revision: FoundRevision, lease: bigint): void {
  into.number(1);
  into.number(revision.created);
  into.number(revision.version);
  into.number(ONE_REVISION);
  into.number(revision.main);
  into.number(revision.sub);
  into.number64(lease);
}

function writeGeneration(into: PayloadWriter, generation: Generation): void {
  const { created, version, mains, subs, isEnded } = generation;
  into.number(created);
  into.number(version);
  into.number(2 * mains.length + Number(isEnded));
  let previous = 0;
  for (let i = 0; i < mains.length; i++) {
    into.number(mains[i]! - previous);
    into.number(subs[i]!);
    previous = mains[i]!;
  }
}

/** `countAndEnd` of a life that has one revision and has not ended. */
const ONE_REVISION = 2;

function readGenerations(from: PayloadReader, count: number): Generation[] {
  return Array.from({ length: count }, () => {
    const created = from.number();
    const version = from.number();
    return readRevisions(from, { created, version, countAndEnd: from.number() });
  });
}

function readRevisions(
  from: PayloadReader,
  { created, version, countAndEnd }: Record<"created" | "version" | "countAndEnd", number>,
): Generation {
  const count = Math.floor(countAndEnd / 2);
  // Of exact size, because `push` reserves room for more.
  const mains = new Array<number>(count);
  const subs = new Array<number>(count);
  let main = 0;
  for (let i = 0; i < count; i++) {
    main += from.number();
    mains[i] = main;
    subs[i] = from.number();
  }
  return { created, version, mains, subs, isEnded: countAndEnd % 2 === 1 };
}
