import type { ChangeSink, DeadRevisionSink, EndedGeneration } from "./ended-generation.js";
import type { FoundRevision } from "./found-revision.js";
import { lastAtOrBelow } from "./last-at-or-below.js";
import type { Revision } from "./types.js";

/**
 * The finished lives of one key, oldest first. All their revisions stand in one pair of lists:
 *
 *     mains, subs   put put tombstone | put tombstone
 *     lives         2 created version | 4 created version      first the place of the tombstone
 *
 * Rejected: an `EndedGeneration` for each. A key that comes and goes took 200 bytes each time.
 */
export class EndedLives {
  #mains: number[];
  #subs: number[];
  #lives: number[];

  constructor({ mains, subs, created, version }: EndedGeneration) {
    // Of exact size, because most keys have one life, and one request may delete all keys.
    this.#mains = mains.slice();
    this.#subs = subs.slice();
    this.#lives = [mains.length - 1, created, version];
  }

  get count(): number {
    return this.#lives.length / FIELDS;
  }

  /** Of all lives together, with their tombstones. */
  get revisionCount(): number {
    return this.#mains.length;
  }

  /** The main revision of the last tombstone. */
  get endedAt(): number {
    return this.#mains.at(-1)!;
  }

  add({ mains, subs, created, version }: EndedGeneration): void {
    for (const main of mains) this.#mains.push(main);
    for (const sub of subs) this.#subs.push(sub);
    this.#lives.push(this.#mains.length - 1, created, version);
  }

  /** A copy of life number `life`, counted from 0. */
  generation(life: number): EndedGeneration {
    const lives = this.#lives;
    const [start, end] = [firstPlace(lives, life), lastPlace(lives, life) + 1];
    return {
      created: lives[FIELDS * life + CREATED]!,
      version: lives[FIELDS * life + VERSION]!,
      mains: this.#mains.slice(start, end),
      subs: this.#subs.slice(start, end),
    };
  }

  tombstone(life: number): Revision {
    const place = lastPlace(this.#lives, life);
    return { main: this.#mains[place]!, sub: this.#subs[place]! };
  }

  /** What a read at `at` sees. @returns false when the key did not exist */
  find(at: number, into: FoundRevision): boolean {
    // The usual case: the key is deleted by then.
    if (this.endedAt <= at) return false;
    const lives = this.#lives;
    const place = lastAtOrBelow(this.#mains, this.revisionCount, at);
    const life = lifeOf(lives, place);
    const later = lastPlace(lives, life) - place;
    if (place === -1 || later === 0) return false;
    into.main = this.#mains[place]!;
    into.sub = this.#subs[place]!;
    into.created = lives[FIELDS * life + CREATED]!;
    into.version = lives[FIELDS * life + VERSION]! - later;
    return true;
  }

  /** Like `find`, but false if a life ends at `at`, even where the next one begins there. */
  keep(at: number, into: FoundRevision): boolean {
    const first = lastAtOrBelow(this.#mains, this.revisionCount, at - 1) + 1;
    return this.find(at, into) && this.tombstone(lifeOf(this.#lives, first)).main > at;
  }

  /** Tells `sink` its revisions, oldest first. */
  visit(key: string, sink: ChangeSink): void {
    const mains = this.#mains;
    let place = lastAtOrBelow(mains, mains.length, sink.from - 1) + 1;
    let life = lifeOf(this.#lives, place);
    for (; place < mains.length && mains[place]! < sink.to; place++) {
      const isTombstone = place === lastPlace(this.#lives, life);
      sink.add(key, mains[place]!, this.#subs[place]!, isTombstone);
      if (isTombstone) life++;
    }
  }

  /**
   * The first life that ended at or after `at` keeps its newest revision at or below `at`, and the
   * lives before it go.
   * @returns false when none is left; this object is of no more use then
   */
  compact(at: number, dead: DeadRevisionSink): boolean {
    const [mains, subs, lives] = [this.#mains, this.#subs, this.#lives];
    const kept = lifeOf(lives, lastAtOrBelow(mains, mains.length, at - 1) + 1);
    const isLeft = kept < this.count;
    const newest = isLeft ? lastAtOrBelow(mains, lastPlace(lives, kept) + 1, at) : -1;
    const gone = Math.max(firstPlace(lives, kept), newest);
    for (let place = 0, life = 0; place < gone; place++) {
      const isTombstone = place === lastPlace(lives, life);
      dead.add(mains[place]!, subs[place]!, isTombstone);
      if (isTombstone) life++;
    }
    if (!isLeft || gone === 0) return isLeft;
    this.#mains = mains.slice(gone);
    this.#subs = subs.slice(gone);
    this.#lives = lives.slice(FIELDS * kept);
    for (let i = 0; i < this.#lives.length; i += FIELDS) this.#lives[i]! -= gone;
    return true;
  }
}

const FIELDS = 3;
const CREATED = 1;
const VERSION = 2;

function firstPlace(lives: readonly number[], life: number): number {
  return life === 0 ? 0 : lastPlace(lives, life - 1) + 1;
}

function lastPlace(lives: readonly number[], life: number): number {
  return lives[FIELDS * life]!;
}

/** The life of the revision at `place`; the number of lives for a place behind the last. */
function lifeOf(lives: readonly number[], place: number): number {
  let low = 0;
  let high = lives.length / FIELDS;
  while (low < high) {
    const middle = (low + high) >>> 1;
    if (lastPlace(lives, middle) < place) low = middle + 1;
    else high = middle;
  }
  return low;
}
