// Works out what the lost revisions mean for the keys. Only intact records and the digest count as
// evidence. Any byte of a damaged record may be wrong, so the key that it names is only a hint.
import { latin1ToBytes } from "@kvorum/base";
import {
  isTombstoneKey,
  KeyValueReader,
  MvccError,
  revisionKeyMain,
  revisionKeySub,
} from "@kvorum/mvcc";
import type { CompletedStore } from "./complete-store.ts";

/** Main revisions, both inclusive. `last` is undefined if nothing tells where they end. */
export interface RevisionRange {
  readonly first: number;
  readonly last: number | undefined;
}

export interface LostRevisions {
  /** The number of lost records, if it is proven that each one's key has a later, intact record. */
  readonly superseded: number;
  /** Otherwise, the ranges in which records are or may be missing. */
  readonly unknown: readonly RevisionRange[];
  /** The keys that the damaged records in those ranges seem to name. */
  readonly hints: readonly Uint8Array[];
}

export interface Chains extends LostRevisions {
  /** The leases that the keys' newest intact records refer to. */
  readonly leases: ReadonlySet<bigint>;
  /** The last revision that the store is known to have had. */
  readonly lastMain: number;
}

/** A key's record without its value. */
interface Head {
  readonly main: number;
  readonly createRevision: number;
  /** 0 for a tombstone. */
  readonly version: number;
  readonly lease: bigint;
}

/** A range of revisions in which at least `count` records are missing. */
type Hole = { first: number; last: number | undefined; count: number };

const ANYWHERE: RevisionRange = { first: 1, last: undefined };

export async function followChains(store: CompletedStore): Promise<Chains> {
  const { compactRevision } = store.base;
  const reader = new KeyValueReader();
  const holes = new Holes(compactRevision);
  const newest = new Map<string, Head>();
  const damaged: number[] = [];
  const hints = new Set<string>();
  let skipped = 0;
  for await (const remnant of store.revisions()) {
    if (remnant.kind !== "record") holes.addGap();
    if (remnant.kind === "gap") continue;
    const main = revisionKeyMain(remnant.key);
    if (remnant.kind === "damaged") {
      damaged.push(main);
      hints.add(nameIn(remnant.value, reader));
      continue;
    }
    holes.addRecord({ main, sub: revisionKeySub(remnant.key) });
    const { createRevision, version, lease } = reader.read(remnant.value);
    const head = {
      main,
      createRevision,
      version: isTombstoneKey(remnant.key) ? 0 : version,
      lease,
    };
    const name = reader.keyText();
    // The record that raises a restored store's revision has no key.
    if (name !== "") skipped += skippedBefore(head, newest.get(name), compactRevision);
    newest.set(name, head);
  }
  const { isDamageKnown, incomplete, missingRevisions } = store;
  const leases = new Set<bigint>();
  for (const { lease } of newest.values()) leases.add(lease);
  const lastMain = (isDamageKnown ? damaged : []).reduce((a, b) => Math.max(a, b), holes.lastMain);
  const nothing = { leases, lastMain, superseded: 0, unknown: [], hints: [] };
  if (!incomplete.includes("key")) return nothing;
  // The chains depend on the revision of the last compaction, which is in "meta".
  if (isDamageKnown && skipped === damaged.length && !incomplete.includes("meta"))
    return { ...nothing, superseded: skipped };
  const unknown = isDamageKnown
    ? [...new Set(damaged)].map((main) => ({ first: main, last: main }))
    : holes.ranges(missingRevisions);
  return { ...nothing, unknown, hints: [...hints].filter(Boolean).map((it) => latin1ToBytes(it)) };
}

/** The key in a damaged record, with one character for each byte; empty if it can't be decoded. */
function nameIn(value: Uint8Array, reader: KeyValueReader): string {
  try {
    return reader.read(value).keyText();
  } catch (error) {
    if (error instanceof MvccError) return "";
    throw error;
  }
}

/**
 * The least number of a key's records that are missing between two intact ones. Each put stores its
 * key's create revision and version, so a key's records form a chain.
 */
function skippedBefore(head: Head, previous: Head | undefined, compactRevision: number): number {
  const isLive = previous !== undefined && previous.version > 0;
  if (head.main <= compactRevision) return 0;
  if (head.version === 0) return isLive ? 0 : 1;
  if (isLive && previous.createRevision === head.createRevision) {
    const between = head.version - previous.version - 1;
    // An unfinished compaction may have removed all but the last of them.
    return previous.main <= compactRevision ? Math.min(between, 1) : between;
  }
  const isKept = head.createRevision > compactRevision;
  return Number(isLive) + (isKept ? head.version - 1 : Math.min(head.version - 1, 1));
}

/**
 * Finds where records may be missing: around each gap, and wherever the numbers skip a revision
 * after the last compaction.
 */
class Holes {
  readonly #compactRevision: number;
  readonly #holes: Hole[] = [];
  #last = { main: 1, sub: 0 };
  #hasGap = false;

  constructor(compactRevision: number) {
    this.#compactRevision = compactRevision;
  }

  get lastMain(): number {
    return Math.max(this.#last.main, this.#compactRevision);
  }

  addGap(): void {
    this.#hasGap = true;
  }

  addRecord(next: { readonly main: number; readonly sub: number }): void {
    const [last, from] = [this.#last, this.lastMain];
    const subs = next.main === last.main ? next.sub - last.sub - 1 : next.sub;
    const count = next.main > this.#compactRevision ? Math.max(0, next.main - from - 1) + subs : 0;
    const end = next.sub > 0 ? next.main : next.main - 1;
    // A gap may have held further records of the last revision.
    if (this.#hasGap) this.#add({ first: last.main, last: end, count });
    else if (count > 0) this.#add({ first: Math.min(from + 1, end), last: end, count });
    this.#last = next;
    this.#hasGap = false;
  }

  /** Call it after the last record. @param missing the number of lost records, by the digest */
  ranges(missing: number | undefined): RevisionRange[] {
    if (this.#hasGap) this.#add({ first: this.#last.main, last: undefined, count: 0 });
    const holes = this.#holes;
    // Unless the holes account for every lost record, the rest may be anywhere. Among compacted
    // revisions a count proves nothing, since damage can also bring records back.
    const isCounted = holes.reduce((sum, { count }) => sum + count, 0) === missing;
    const isExact = isCounted && holes[0] !== undefined && holes[0].first > this.#compactRevision;
    return isExact ? holes : [...holes, ANYWHERE];
  }

  #add(hole: Hole): void {
    const previous = this.#holes.at(-1);
    if (previous === undefined || previous.last! + 1 < hole.first) this.#holes.push(hole);
    else Object.assign(previous, { last: hole.last, count: previous.count + hole.count });
  }
}
