import { DELETED, type FoundRevision } from "../key-index/found-revision.ts";

/**
 * The revisions of one key as plain lists, one for each generation, the way etcd's keyIndex has
 * them.
 */
export class ModelKey {
  /** All but the last end with a tombstone; the last is empty while the key is deleted. */
  readonly #generations: FoundRevision[][] = [[]];

  get revisions(): FoundRevision[] {
    return this.#generations.flat();
  }

  get isLive(): boolean {
    return this.#generations.at(-1)!.length > 0;
  }

  put(main: number, sub: number): void {
    const generation = this.#generations.at(-1)!;
    const { created, version } = generation.at(-1) ?? { created: main, version: 0 };
    generation.push({ main, sub, created, version: version + 1 });
  }

  tombstone(main: number, sub: number): void {
    this.#generations.at(-1)!.push({ main, sub, created: DELETED, version: 0 });
    this.#generations.push([]);
  }

  find(at: number): FoundRevision | undefined {
    return putUpTo(this.revisions, at);
  }

  keep(at: number): FoundRevision | undefined {
    return putUpTo(this.#generations[this.#firstKept(at)]!, at);
  }

  /** @returns what is forgotten */
  compact(at: number): FoundRevision[] {
    const ended = this.#generations.splice(0, this.#firstKept(at)).flat();
    const generation = this.#generations[0]!;
    const newest = generation.findLastIndex(({ main }) => main <= at);
    return [...ended, ...generation.splice(0, Math.max(0, newest))];
  }

  #firstKept(at: number): number {
    const generations = this.#generations;
    return generations.findIndex(
      (generation) => generation === generations.at(-1) || generation.at(-1)!.main >= at,
    );
  }
}

function putUpTo(revisions: readonly FoundRevision[], at: number): FoundRevision | undefined {
  const last = revisions.findLast(({ main }) => main <= at);
  return last?.created === DELETED ? undefined : last;
}
