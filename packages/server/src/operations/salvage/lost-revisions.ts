// Works out which keys the lost revisions belonged to. Each put stores its key's create revision
// and version, so a key's records form a chain:
//
//   version 1 --> (lost) --> version 3 --> damaged, reads as version 4
//                 superseded               the key's newest is lost
//
// Any byte of a damaged record may be wrong, so it is believed only if it fits its chain.
import type { Remnant } from "@kvorum/backends";
import { bytesToLatin1 } from "@kvorum/base";
import {
  isTombstoneKey,
  KeyValueReader,
  MvccError,
  REVISION_KEY_BYTES,
  revisionKeyMain,
  revisionKeySub,
} from "@kvorum/mvcc";
import type { CompletedStore } from "./complete-store.js";

/** Main revisions, both inclusive. `last` is undefined if nothing tells where they end. */
export interface RevisionRange {
  readonly first: number;
  readonly last: number | undefined;
}

export interface LostRevisions {
  /**
   * The number of lost records that don't affect current values, since their key has a later
   * record.
   */
  readonly superseded: number;
  /** The ranges that may have lost records of unknown keys; empty if there are none. */
  readonly unknown: readonly RevisionRange[];
}

/** A key's record without its value. */
export interface Head {
  /** The key as text, with one character for each byte. */
  readonly name: string;
  readonly main: number;
  readonly createRevision: number;
  /** 0 for a tombstone. */
  readonly version: number;
  readonly lease: bigint;
  /** If the record is damaged, its revision key. */
  readonly damagedId?: string;
}

export interface Chains extends LostRevisions {
  /** Each key's newest record, as far as the store tells. */
  readonly newest: ReadonlyMap<string, Head>;
  /** The last revision that the store is known to have had. */
  readonly lastMain: number;
}

export async function followChains(store: CompletedStore): Promise<Chains> {
  const follower = new ChainFollower(store.base.compactRevision);
  for await (const remnant of store.revisions()) follower.add(remnant);
  return follower.finish(store);
}

/** A range of revisions in which at least `count` records are missing. */
type Hole = RevisionRange & { readonly count: number };

const ANYWHERE: RevisionRange = { first: 1, last: undefined };

class ChainFollower {
  readonly #compactRevision: number;
  readonly #reader = new KeyValueReader();
  readonly #newest = new Map<string, Head>();
  /** Where records are or may be missing. */
  readonly #holes: Hole[] = [];
  /** The lost revisions at which a key was created, according to a later record of that key. */
  readonly #creations = new Set<number>();
  #last = { main: 1, sub: 0 };
  #hasGap = false;
  /** The number of damaged records that are believed. */
  #named = 0;
  /** The least number of records that are missing according to the chains' versions. */
  #skipped = 0;
  /** The main revisions that damaged records claim to have. */
  readonly #claimed = new Set<number>();

  constructor(compactRevision: number) {
    this.#compactRevision = compactRevision;
  }

  add(remnant: Remnant): void {
    if (remnant.kind === "damaged") this.#claimed.add(revisionKeyMain(remnant.key));
    const head = remnant.kind === "gap" ? undefined : this.#believed(remnant);
    if (remnant.kind === "gap" || head === undefined) {
      this.#hasGap = true;
      return;
    }
    this.#moveTo({ main: head.main, sub: revisionKeySub(remnant.key) });
    if (head.damagedId !== undefined) this.#named++;
    // The record that raises a restored store's revision has no key.
    if (head.name === "") return;
    const previous = this.#newest.get(head.name);
    const skipped = this.#skippedBefore(head, previous);
    if (skipped > 0 && previous?.damagedId !== undefined) {
      this.#named--;
      this.#holes.push({ first: previous.main, last: previous.main, count: 1 });
    } else if (skipped > 0) {
      this.#skipped += skipped;
      if (previous?.createRevision !== head.createRevision)
        this.#creations.add(head.createRevision);
    }
    this.#newest.set(head.name, head);
  }

  finish({ missingRevisions, incomplete }: CompletedStore): Chains {
    const newest = this.#newest;
    let lastMain = Math.max(this.#last.main, this.#compactRevision);
    while (this.#claimed.has(lastMain + 1)) lastMain++;
    const dropped = [...newest.values()].filter(({ damagedId }) => damagedId !== undefined);
    const explained = this.#named + this.#skipped;
    const isExplained =
      !incomplete.includes("key") || (explained > 0 && explained === missingRevisions);
    const superseded = explained - dropped.length;
    return {
      newest,
      lastMain,
      superseded,
      unknown: isExplained
        ? []
        : this.#unknown(lastMain, missingRevisions && missingRevisions - this.#named),
    };
  }

  /**
   * Finds the ranges that may have lost records of unknown keys.
   * @param missing the number of lost records, not counting the damaged ones that are believed
   */
  #unknown(lastMain: number, missing: number | undefined): RevisionRange[] {
    const holes = [...this.#holes];
    const { main, sub } = this.#last;
    const count = lastMain - Math.max(main, this.#compactRevision);
    const first = sub > 0 ? main : main + 1;
    if (this.#hasGap) holes.push({ first, last: count > 0 ? lastMain : undefined, count });
    holes.sort((left, right) => left.first - right.first);
    const isExact = holes.reduce((sum, hole) => sum + hole.count, 0) === missing;
    const isKnown = ({ first, last, count }: Hole) =>
      count === 0 || (count === 1 && first === last && this.#creations.has(first));
    const unknown = isExact ? holes.filter((hole) => !isKnown(hole)) : holes;
    // Unless the holes account for every lost record, the rest may be anywhere. A record leaves no
    // hole if it was the last of its revision, or lay among the compacted revisions.
    return isExact && unknown.length > 0 ? unknown : [...unknown, ANYWHERE];
  }

  /** Advances to the next record, and notes a hole if records are missing before it. */
  #moveTo(next: { readonly main: number; readonly sub: number }): void {
    const last = this.#last;
    const from = Math.max(last.main, this.#compactRevision);
    const subs = next.main === last.main ? next.sub - last.sub - 1 : next.sub;
    const count = next.main > this.#compactRevision ? Math.max(0, next.main - from - 1) + subs : 0;
    if (count > 0 || this.#hasGap) {
      const end = next.sub > 0 ? next.main : next.main - 1;
      const after = this.#hasGap ? last.main : from;
      // If the last revision had several records, the gap may have held more of them.
      const first = last.sub > 0 && this.#hasGap ? after : Math.min(after + 1, end);
      this.#holes.push({ first, last: end, count });
    }
    this.#last = next;
    this.#hasGap = false;
  }

  /** The least number of records of this key that are missing between `previous` and `head`. */
  #skippedBefore(head: Head, previous: Head | undefined): number {
    const isLive = previous !== undefined && previous.version > 0;
    if (head.main <= this.#compactRevision) return 0;
    if (head.version === 0) return isLive ? 0 : 1;
    if (isLive && previous.createRevision === head.createRevision) {
      const between = head.version - previous.version - 1;
      // An unfinished compaction may have removed all but the last of them.
      return previous.main <= this.#compactRevision ? Math.min(between, 1) : between;
    }
    const isKept = head.createRevision > this.#compactRevision;
    return Number(isLive) + (isKept ? head.version - 1 : Math.min(head.version - 1, 1));
  }

  /**
   * Decodes a record.
   * @returns undefined for a damaged record that doesn't fit its position or chain
   */
  #believed({ kind, key, value }: Extract<Remnant, { key: unknown }>): Head | undefined {
    if (kind === "record") return this.#headOf(key, value);
    // A damaged tombstone is never believed, because it has no fields that could confirm its key.
    if (key.length !== REVISION_KEY_BYTES) return undefined;
    let head: Head;
    try {
      head = this.#headOf(key, value);
    } catch (error) {
      if (error instanceof MvccError) return undefined;
      throw error;
    }
    const { name, main, createRevision, version } = head;
    const sub = revisionKeySub(key);
    const nextSub = main === this.#last.main ? this.#last.sub + 1 : 0;
    const isInPlace =
      main === this.#reader.modRevision &&
      main >= this.#last.main &&
      (main > this.#compactRevision ? sub === nextSub : sub >= nextSub && sub < 2 ** 20);
    const fits =
      name !== "" &&
      (createRevision === main ? version === 1 : createRevision < main && version > 1) &&
      this.#skippedBefore(head, this.#newest.get(name)) === 0;
    return isInPlace && fits ? { ...head, damagedId: bytesToLatin1(key) } : undefined;
  }

  #headOf(key: Uint8Array, value: Uint8Array): Head {
    const { createRevision, version, lease } = this.#reader.read(value);
    const [name, main] = [this.#reader.keyText(), revisionKeyMain(key)];
    return { name, main, createRevision, version: isTombstoneKey(key) ? 0 : version, lease };
  }
}
