import type { ChangeSink, DeadRevisionSink, EndedGeneration } from "./ended-generation.js";
import { EndedLives } from "./ended-lives.js";
import type { FoundRevision } from "./found-revision.js";
import { lastAtOrBelow } from "./last-at-or-below.js";

/** What a key has besides its newest revision; a number is one older put alone, at sub 0. */
export type KeyPast = number | KeyHistory;

/** The older puts of a key's live generation, oldest first, and its ended generations. */
export class KeyHistory {
  /** Only the first `count` are used; the rest is spare capacity. */
  mains: number[] | undefined = undefined;
  /** Allocated only if some sub revision isn't 0. */
  subs: number[] | undefined = undefined;
  count = 0;
  ended: EndedLives | undefined = undefined;

  static of(past: KeyPast | undefined): KeyHistory {
    if (past instanceof KeyHistory) return past;
    const history = new KeyHistory();
    if (past !== undefined) history.push(past, 0);
    return history;
  }

  push(main: number, sub: number): void {
    const count = this.count++;
    if (sub !== 0 && this.subs === undefined) this.subs = new Array<number>(count).fill(0);
    this.mains = withLast(this.mains, count, main);
    if (this.subs !== undefined) this.subs = withLast(this.subs, count, sub);
  }

  subAt(i: number): number {
    return this.subs === undefined ? 0 : this.subs[i]!;
  }

  /**
   * The revision that a read at `at` sees, which the newest one is too new for.
   * @param newest of the live generation; undefined when there is none
   */
  find(
    at: number,
    newest: { readonly created: number; readonly version: number } | undefined,
    into: FoundRevision,
  ): boolean {
    if (newest !== undefined && this.mains !== undefined && this.mains[0]! <= at) {
      const i = lastAtOrBelow(this.mains, this.count, at);
      into.main = this.mains[i]!;
      into.sub = this.subAt(i);
      into.created = newest.created;
      into.version = newest.version - (this.count - i);
      return true;
    }
    return this.ended?.find(at, into) ?? false;
  }

  /** Tells `sink` its revisions, oldest first. */
  visit(key: string, sink: ChangeSink): void {
    const { ended, mains, count } = this;
    ended?.visit(key, sink);
    if (mains === undefined) return;
    const first = lastAtOrBelow(mains, count, sink.from - 1) + 1;
    for (let i = first; i < count && mains[i]! < sink.to; i++) {
      sink.add(key, mains[i]!, this.subAt(i), false);
    }
  }

  /** The live generation ends with these as its last revisions. */
  end(generation: EndedGeneration): void {
    if (this.ended === undefined) this.ended = new EndedLives(generation);
    else this.ended.add(generation);
    this.mains = undefined;
    this.subs = undefined;
    this.count = 0;
  }

  /** @returns whether a life that is over is left */
  compactEnded(at: number, dead: DeadRevisionSink): boolean {
    if (this.ended?.compact(at, dead) === false) this.ended = undefined;
    return this.ended !== undefined;
  }

  /** @param newest main revision of the live generation @returns whether older puts are left */
  compactLive(at: number, newest: number, dead: DeadRevisionSink): boolean {
    const { mains, subs, count } = this;
    if (mains === undefined) return false;
    const gone = newest <= at ? count : Math.max(0, lastAtOrBelow(mains, count, at));
    for (let i = 0; i < gone; i++) dead.add(mains[i]!, this.subAt(i), false);
    if (gone === count) return false;
    if (gone === 0) return true;
    this.mains = mains.slice(gone, count);
    this.subs = subs?.slice(gone, count);
    this.count = count - gone;
    return true;
  }
}

/** Lists double up to this length. Longer ones grow by `push`, which reserves at least 16 slots. */
const DOUBLED_LENGTH = 16;

/** Takes over `list`, whose first `count` places are used. */
function withLast(list: number[] | undefined, count: number, last: number): number[] {
  if (list === undefined) return [last];
  if (count < list.length) {
    list[count] = last;
    return list;
  }
  if (count >= DOUBLED_LENGTH) {
    list.push(last);
    return list;
  }
  const grown = new Array<number>(2 * count);
  for (let i = 0; i < count; i++) grown[i] = list[i]!;
  grown[count] = last;
  return grown;
}
