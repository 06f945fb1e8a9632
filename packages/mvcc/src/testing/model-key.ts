import { DELETED, type FoundRevision } from "../key-index/found-revision.js";

/** The revisions of one key as plain lists, one for each life, the way etcd's keyIndex has them. */
export class ModelKey {
  /** All but the last end with a tombstone; the last is empty while the key is deleted. */
  readonly #lives: FoundRevision[][] = [[]];

  get revisions(): FoundRevision[] {
    return this.#lives.flat();
  }

  get isLive(): boolean {
    return this.#lives.at(-1)!.length > 0;
  }

  put(main: number, sub: number): void {
    const life = this.#lives.at(-1)!;
    const { created, version } = life.at(-1) ?? { created: main, version: 0 };
    life.push({ main, sub, created, version: version + 1 });
  }

  tombstone(main: number, sub: number): void {
    this.#lives.at(-1)!.push({ main, sub, created: DELETED, version: 0 });
    this.#lives.push([]);
  }

  find(at: number): FoundRevision | undefined {
    return putUpTo(this.revisions, at);
  }

  keep(at: number): FoundRevision | undefined {
    return putUpTo(this.#lives[this.#firstKept(at)]!, at);
  }

  /** @returns what is forgotten */
  compact(at: number): FoundRevision[] {
    const ended = this.#lives.splice(0, this.#firstKept(at)).flat();
    const life = this.#lives[0]!;
    const newest = life.findLastIndex(({ main }) => main <= at);
    return [...ended, ...life.splice(0, Math.max(0, newest))];
  }

  #firstKept(at: number): number {
    const lives = this.#lives;
    return lives.findIndex((life) => life === lives.at(-1) || life.at(-1)!.main >= at);
  }
}

function putUpTo(revisions: readonly FoundRevision[], at: number): FoundRevision | undefined {
  const last = revisions.findLast(({ main }) => main <= at);
  return last?.created === DELETED ? undefined : last;
}
