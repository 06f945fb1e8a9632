import type { FoundRevision } from "../found-revision.js";
import { type Generation, type IndexEntry, KeyIndex } from "../key-index.js";
import type { PayloadReader, PayloadWriter } from "./payload.js";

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
  readonly #at: number;
  #previous = "";

  /** @param at later revisions are left out */
  constructor(at: number) {
    this.#at = at;
  }

  /** @returns whether the key existed by then */
  write(into: PayloadWriter, key: string, entry: IndexEntry): boolean {
    if (typeof entry === "number") {
      if (entry > this.#at) return false;
      this.#key(into, key);
      into.number(0);
      into.number(entry);
      return true;
    }
    if (!entry.hasHistory && entry.main <= this.#at) {
      this.#key(into, key);
      writeAlone(into, entry);
      return true;
    }
    const generations = entry.generationsAt(this.#at);
    if (generations.length === 0) return false;
    this.#key(into, key);
    into.number(generations.length);
    for (const generation of generations) writeGeneration(into, generation);
    // A put that came later has its lease in its own record.
    into.number64(entry.isLive && entry.main <= this.#at ? entry.lease : 0n);
    return true;
  }

  /** Call it where reading will begin anew. */
  reset(): void {
    this.#previous = "";
  }

  #key(into: PayloadWriter, key: string): void {
    const previous = this.#previous;
    const most = Math.min(previous.length, key.length);
    let shared = 0;
    while (shared < most && previous.charCodeAt(shared) === key.charCodeAt(shared)) shared++;
    into.number(shared);
    into.text(key.slice(shared));
    this.#previous = key;
  }
}

/** Reads the entries of one payload; the fields hold the last one. */
export class EntryReader {
  key = "";
  entry: IndexEntry = 0;
  readonly #from: PayloadReader;
  readonly #newest: FoundRevision = { main: 0, sub: 0, created: 0, version: 0 };
  /** The last key's bytes, and room behind them. */
  #characters = Buffer.alloc(1_024);

  constructor(from: PayloadReader) {
    this.#from = from;
  }

  /** @returns false at the end */
  next(): boolean {
    const from = this.#from;
    if (from.isAtEnd) return false;
    this.#readKey();
    const count = from.number();
    if (count === 0) {
      this.entry = from.number();
      return true;
    }
    const index = count === 1 ? this.#readLife() : this.#readLives(count);
    index.lease = from.number64();
    this.entry = index.single ?? index;
    return true;
  }

  #readLives(count: number): KeyIndex {
    const generations: Generation[] = [];
    for (let i = 0; i < count; i++) generations.push(readGeneration(this.#from));
    return KeyIndex.ofGenerations(this.key, generations, 0n);
  }

  /** Most keys have one, of which a compaction has left the newest revision. */
  #readLife(): KeyIndex {
    const from = this.#from;
    const newest = this.#newest;
    newest.created = from.number();
    newest.version = from.number();
    const countAndEnd = from.number();
    if (countAndEnd !== ONE_REVISION) {
      const { created, version } = newest;
      const life = readRevisions(from, { created, version, countAndEnd });
      return KeyIndex.ofGenerations(this.key, [life], 0n);
    }
    newest.main = from.number();
    newest.sub = from.number();
    return new KeyIndex(this.key, newest, 0n);
  }

  #readKey(): void {
    const shared = this.#from.number();
    const length = this.#from.number();
    if (shared + length > this.#characters.length) {
      const grown = Buffer.alloc(2 * (shared + length));
      this.#characters.copy(grown, 0, 0, shared);
      this.#characters = grown;
    }
    const end = this.#from.copyText(this.#characters, shared, length);
    this.key = this.#characters.latin1Slice(0, end);
  }
}

/** One life with one revision, as `writeGeneration` would write it, and its lease. */
function writeAlone(into: PayloadWriter, entry: KeyIndex): void {
  into.number(1);
  into.number(entry.created);
  into.number(entry.version);
  into.number(ONE_REVISION);
  into.number(entry.main);
  into.number(entry.sub);
  into.number64(entry.lease);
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

/** `countAndEnd` of a life that goes on. */
const ONE_REVISION = 2;

function readGeneration(from: PayloadReader): Generation {
  const created = from.number();
  const version = from.number();
  return readRevisions(from, { created, version, countAndEnd: from.number() });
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
