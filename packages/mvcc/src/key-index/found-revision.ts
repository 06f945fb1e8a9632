/** The part of a revision and its generation that a read needs; filled by lookups, reused. */
export interface FoundRevision {
  main: number;
  sub: number;
  /** Main revision that created the generation. */
  created: number;
  version: number;
}

/** The `created` of a tombstone, where the index lists it among puts. Its version is 0. */
export const DELETED = -1;

/** For a lookup to fill. */
export function emptyRevision(): FoundRevision {
  return { main: 0, sub: 0, created: 0, version: 0 };
}

export function copyRevision(from: Readonly<FoundRevision>, into: FoundRevision): void {
  into.main = from.main;
  into.sub = from.sub;
  into.created = from.created;
  into.version = from.version;
}

/** Whether this is the put that created its key. */
export function isCreation({ main, created, version }: Readonly<FoundRevision>): boolean {
  return created === main && version === 1;
}
