import type { ChangeSink, DeadRevisionSink, EndedGeneration } from "./ended-generation.js";
import type { EndedLives } from "./ended-lives.js";
import type { FoundRevision } from "./found-revision.js";
import { KeyHistory, type KeyPast } from "./key-history.js";
import { lastAtOrBelow } from "./last-at-or-below.js";
import type { KeyLeaf } from "./packed/key-leaf.js";

/** A key's KeyIndex, or the main revision of one that was put once, at sub 0 and without a lease. */
export type IndexEntry = number | KeyIndex;

export interface Tombstone {
  readonly key: string;
  readonly main: number;
  readonly sub: number;
}

/** One life of a key, over or not, as a checkpoint holds it. */
export interface Generation extends EndedGeneration {
  /** Then the last revision is the tombstone. */
  readonly isEnded: boolean;
}

/**
 * All revisions of one key, in generations (etcd's keyIndex). A generation runs from the key's
 * creation to its tombstone. The index keeps a KeyIndex only for a key that was put more than once;
 * see `EntryTable`. The revisions before the newest are kept in a separate object.
 *
 *   ended               ended               live
 *   put put tombstone | put tombstone     | put put (main, sub)
 *   past ------------------------------------->  newest
 */
export class KeyIndex {
  readonly key: string;
  /** Newest revision: a put of the live generation, or the tombstone of the last ended one. */
  main: number;
  sub: number;
  /** Of the live generation; `NOT_LIVE` when the key is deleted. */
  created: number;
  /** Of the newest revision. */
  version: number;
  /** The lease that the key is attached to; 0n is "none". */
  lease: bigint;
  /**
   * The leaf in which the key stood when it got this object, and the object's handle there. They spare
   * a compaction the search, unless the key has moved since.
   */
  leaf: KeyLeaf | undefined = undefined;
  handle = 0;
  #past: KeyPast | undefined = undefined;

  /** One live generation whose only known revision is this one. */
  constructor(key: string, revision: FoundRevision, lease: bigint) {
    this.key = key;
    this.main = revision.main;
    this.sub = revision.sub;
    this.created = revision.created;
    this.version = revision.version;
    this.lease = lease;
  }

  /** What a plain number as an `IndexEntry` stands for. */
  static ofCreation(key: string, main: number): KeyIndex {
    return new KeyIndex(key, { main, sub: 0, created: main, version: 1 }, 0n);
  }

  /** A key whose only life is over. */
  static ofEnded(key: string, life: EndedGeneration): KeyIndex {
    const [main, sub] = [life.mains.at(-1)!, life.subs.at(-1)!];
    const index = new KeyIndex(key, { main, sub, created: NOT_LIVE, version: 0 }, 0n);
    index.#past = new KeyHistory();
    index.#past.end(life);
    return index;
  }

  /** @param generations at least one; only the last may go on */
  static ofGenerations(key: string, generations: readonly Generation[], lease: bigint): KeyIndex {
    const { created, version, mains, subs, isEnded } = generations.at(-1)!;
    const newest = { main: mains.at(-1)!, sub: subs.at(-1)!, created, version };
    const index = new KeyIndex(key, newest, lease);
    if (generations.length === 1 && mains.length === 1 && !isEnded) return index;
    const history = new KeyHistory();
    for (const generation of generations) if (generation.isEnded) history.end(generation);
    if (isEnded) {
      index.created = NOT_LIVE;
      index.version = 0;
    } else for (let i = 0; i < mains.length - 1; i++) history.push(mains[i]!, subs[i]!);
    index.#past = history;
    return index;
  }

  /** False after `detach`. */
  get isLive(): boolean {
    return this.created !== NOT_LIVE;
  }

  /** Whether a compaction may find something to forget, now or later. */
  get hasHistory(): boolean {
    return this.#past !== undefined;
  }

  /**
   * The tree no longer uses this object for the key; whoever still holds it can tell by `isLive`.
   */
  detach(): void {
    this.created = NOT_LIVE;
  }

  put(main: number, sub: number, lease: bigint): void {
    if (this.created === NOT_LIVE) {
      this.created = main;
      this.version = 1;
    } else {
      const past = this.#past;
      if (past === undefined && this.sub === 0) this.#past = this.main;
      else {
        const history = KeyHistory.of(past);
        history.push(this.main, this.sub);
        this.#past = history;
      }
      this.version++;
    }
    this.main = main;
    this.sub = sub;
    this.lease = lease;
  }

  /** Ends the live generation, which must exist. */
  tombstone(main: number, sub: number): void {
    const history = KeyHistory.of(this.#past);
    let mains = [this.main, main];
    let subs = [this.sub, sub];
    const { count } = history;
    if (count > 0) {
      mains = [...history.mains!.slice(0, count), ...mains];
      subs = [...(history.subs?.slice(0, count) ?? new Array<number>(count).fill(0)), ...subs];
    }
    history.end({ created: this.created, version: this.version + 1, mains, subs });
    this.#past = history;
    endAt(this, main, sub);
  }

  /** Ends a life of which a compaction has left nothing else, for a restore. */
  tombstoneAlone(main: number, sub: number): void {
    const history = KeyHistory.of(this.#past);
    history.end({ created: 0, version: 1, mains: [main], subs: [sub] });
    this.#past = history;
    endAt(this, main, sub);
  }

  /** The revision that a read at `at` sees. @returns false when the key did not exist then */
  find(at: number, into: FoundRevision): boolean {
    const isLive = this.created !== NOT_LIVE;
    if (isLive && this.main <= at) {
      into.main = this.main;
      into.sub = this.sub;
      into.created = this.created;
      into.version = this.version;
      return true;
    }
    const past = this.#past;
    if (past === undefined) return false;
    if (past instanceof KeyHistory) return past.find(at, isLive ? this : undefined, into);
    if (past > at) return false;
    into.main = past;
    into.sub = 0;
    into.created = this.created;
    into.version = this.version - 1;
    return true;
  }

  /** Tells `sink` the key's revisions, oldest first. */
  visitChanges(sink: ChangeSink): void {
    const { key, main, sub } = this;
    if (main < sink.from) return;
    if (this.#past !== undefined) KeyHistory.of(this.#past).visit(key, sink);
    if (this.isLive && main < sink.to) sink.add(key, main, sub, false);
  }

  /**
   * Forgets what a compaction at `at` drops, and tells `dead` in ascending order. The first
   * generation that ended at or after `at`, or else the last, keeps its newest revision at or below
   * `at`; generations before it go.
   * @returns false when nothing is left of the key
   */
  compact(at: number, dead: DeadRevisionSink): boolean {
    const past = this.#past;
    if (typeof past === "number") {
      if (this.main > at) return true;
      dead.add(past, 0, false);
      this.#past = undefined;
      return true;
    }
    if (past?.compactEnded(at, dead)) return true;
    if (this.created === NOT_LIVE) return false;
    if (past?.compactLive(at, this.main, dead) === false) this.#past = undefined;
    return true;
  }

  /** Tells `visitor` the tombstones above `above` that a compaction at `at` forgets. */
  visitDeadTombstones(
    { above, at }: { readonly above: number; readonly at: number },
    visitor: (tombstone: Tombstone) => void,
  ): void {
    const ended = endedOf(this.#past);
    for (let life = 0; ended !== undefined && life < ended.count; life++) {
      const { main, sub } = ended.tombstone(life);
      if (main >= at) return;
      if (main > above) visitor({ key: this.key, main, sub });
    }
  }

  /**
   * The one revision at or below `at` that a hash at `at` counts for this key, if any: what
   * `compact` would keep, but never a tombstone.
   */
  keep(at: number, into: FoundRevision): boolean {
    const ended = endedOf(this.#past);
    if (ended !== undefined && ended.endedAt >= at) return ended.keep(at, into);
    return this.isLive && this.find(at, into);
  }

  /** Its lives as they were at revision `at`, oldest first. */
  generationsAt(at: number): Generation[] {
    const history = KeyHistory.of(this.#past);
    const generations: Generation[] = [];
    const { ended } = history;
    for (let life = 0; ended !== undefined && life < ended.count; life++) {
      addUpTo(generations, at, ended.generation(life), true);
    }
    if (this.created === NOT_LIVE) return generations;
    const mains = [...(history.mains?.slice(0, history.count) ?? []), this.main];
    const subs = mains.map((_, i) => (i === history.count ? this.sub : history.subAt(i)));
    const { created, version } = this;
    addUpTo(generations, at, { created, version, mains, subs }, false);
    return generations;
  }

  /** Its only life, if that is over and has one put at most. */
  get shortLife(): EndedGeneration | undefined {
    const ended = this.isLive ? undefined : endedOf(this.#past);
    return ended?.count === 1 && ended.revisionCount <= 2 ? ended.generation(0) : undefined;
  }

  /** The main revision, if this is all that the key's state says; see `IndexEntry`. */
  get single(): number | undefined {
    const isCreation = this.created === this.main && this.version === 1 && this.sub === 0;
    return isCreation && !this.hasHistory && this.lease === 0n ? this.main : undefined;
  }
}

const NOT_LIVE = -1;

function endedOf(past: KeyPast | undefined): EndedLives | undefined {
  return typeof past === "object" ? past.ended : undefined;
}

/** A function, because a private method takes room in each object. */
function endAt(index: KeyIndex, main: number, sub: number): void {
  index.main = main;
  index.sub = sub;
  index.created = NOT_LIVE;
  index.version = 0;
  index.lease = 0n;
}

/** Adds what was known of a generation at `at`, if it had begun. */
function addUpTo(
  generations: Generation[],
  at: number,
  { created, version, mains, subs }: EndedGeneration,
  isOver: boolean,
): void {
  const count = lastAtOrBelow(mains, mains.length, at) + 1;
  if (count === 0) return;
  generations.push({
    created,
    version: version - (mains.length - count),
    mains: mains.slice(0, count),
    subs: subs.slice(0, count),
    isEnded: isOver && count === mains.length,
  });
}
