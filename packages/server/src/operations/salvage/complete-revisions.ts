// Fills the holes in the revisions of one store, the base, with records from other stores of its
// history. A revision's record is the same in all of them. But they end at different revisions, and
// were compacted at different ones, so the base gets only records that it must have had.
import type { Remnant } from "@kvorum/backends";
import { StoreDigest } from "@kvorum/backends/digest";
import { bytesToLatin1, compareBytes, equalBytes } from "@kvorum/base";
import { isTombstoneKey, KeyValueReader, revisionKeyMain, revisionKeySub } from "@kvorum/mvcc";
import { StorageError } from "../../data-dir/storage-error.ts";
import type { Survey } from "./survey.ts";

export interface CompletedRevisions {
  readonly isWhole: boolean;
  /** How many records are still missing according to the digest; undefined without a digest. */
  readonly missingRevisions: number | undefined;
  /** Whether the digest proves that exactly the revisions of the damaged records are missing. */
  readonly isDamageKnown: boolean;
  /** The revision of the base's last intact record, or of its compaction if that is higher. */
  readonly lastRevision: number;
  /** For each record that was taken, the store that it came from. */
  readonly givers: readonly Survey[];
  /**
   * Yields the records in order, including the gaps and the corrupt records that were not replaced.
   */
  revisions(): AsyncIterable<Remnant>;
}

/** A record that another store has, and that the base lacks. */
interface Offer {
  /** Its revision key as text, with one character for each byte. */
  readonly id: string;
  readonly main: number;
  readonly sub: number;
  readonly bytes: number;
  readonly giver: Survey;
  /** Whether the base has a gap or a corrupt record where this one would be. */
  readonly isInGap: boolean;
}

/**
 * @throws StorageError "IO" from `revisions`, if a store's content differs when it is read again
 */
export async function completeRevisions(
  base: Survey,
  others: readonly Survey[],
): Promise<CompletedRevisions> {
  const tallies = new Map([base, ...others].map((store) => [store, new Tally(store)]));
  const own = tallies.get(base)!;
  const { offers, superseded } = await collectOffers(tallies);
  const isDamageKnown = own.isDamageKnown();
  const isSure = (offer: Offer): boolean => {
    if (isDamageKnown) return own.damaged.has(offer.id);
    const giver = tallies.get(offer.giver)!;
    // The base may have compacted this record away, and a compaction leaves no trace of a deleted
    // key. So the record is safe only from a complete store that has all deletions up to there.
    if (offer.main <= base.compactRevision)
      return giver.isWhole() && giver.lastMain >= base.compactRevision;
    // The WAL will be applied from the base's index on, so no record may come from a later entry.
    const isEarlier = (offer.giver.position?.index ?? Infinity) <= (base.position?.index ?? 0);
    return isEarlier || offer.main <= own.lastMain;
  };
  const sure = (isDamageKnown ? [...offers, ...superseded] : offers).filter(isSure);
  const isLikely = (offer: Offer) => offer.isInGap && offer.main <= base.compactRevision;
  const likely = [...new Set([...sure, ...offers.filter(isLikely), ...superseded])];
  const isGuessProven = base.digest !== undefined && own.isWhole(likely);
  const taken = own.isWhole() ? [] : isGuessProven ? likely : sure;
  const expected = own.digestWith(taken);
  const ids = new Set(taken.map(({ id }) => id));
  const givers = taken.map(({ giver }) => giver);
  async function* revisions(): AsyncIterable<Remnant> {
    const found = new StoreDigest();
    for await (const { store, remnant } of merged([base, ...new Set(givers)])) {
      const isTaken = ids.size > 0 && remnant.kind !== "gap" && ids.has(bytesToLatin1(remnant.key));
      if (store === base ? isTaken : !isTaken || remnant.kind !== "record") continue;
      if (remnant.kind === "record") found.add("key", remnant.key, remnant.value);
      yield remnant;
    }
    if (expected.differenceOf(found, "key") === undefined) return;
    const what = `${base.name} or a source reads differently each time`;
    throw new StorageError("IO", `${what}. Copy it to a sound disk, and salvage the copy`);
  }
  const missingRevisions = base.digest && base.digest.count("key") - expected.count("key");
  const lastRevision = Math.max(own.lastMain, base.compactRevision);
  const isWhole = own.isWhole(taken);
  return { isWhole, missingRevisions, isDamageKnown, lastRevision, givers, revisions };
}

/**
 * Reads all stores once, and collects the records that the base lacks.
 * @param tallies one for each store, with the base's first
 * @returns `offers`, those after the base's compaction and the earlier ones that it would have
 *   kept; and `superseded`, the others that have the key of a damaged record
 */
async function collectOffers(tallies: ReadonlyMap<Survey, Tally>) {
  const stores = [...tallies.keys()];
  const base = stores[0]!;
  const own = tallies.get(base)!;
  const reader = new KeyValueReader();
  const later: Offer[] = [];
  const named: Offer[] = [];
  const newest = new Map<string, Offer>();
  let isInGap = false;
  const onRead = (store: Survey, remnant: Remnant) => tallies.get(store)!.add(remnant);
  for await (const { store: giver, remnant } of merged(stores, onRead)) {
    if (giver === base) isInGap = remnant.kind !== "record";
    if (remnant.kind !== "record" || stores.length === 1) continue;
    const { key, value } = remnant;
    const main = revisionKeyMain(key);
    const name = main > base.compactRevision ? undefined : reader.read(value).keyText();
    if (name !== undefined) newest.delete(name);
    if (giver === base) continue;
    const [id, sub, bytes] = [bytesToLatin1(key), revisionKeySub(key), key.length + value.length];
    const offer = { id, main, sub, bytes, giver, isInGap };
    if (own.damaged.has(id)) named.push(offer);
    if (name === undefined) later.push(offer);
    else if (!isTombstoneKey(key) || main === base.compactRevision) newest.set(name, offer);
  }
  const offers = new Set([...later, ...newest.values()]);
  return { offers: [...offers], superseded: named.filter((offer) => !offers.has(offer)) };
}

/** Sums up the revisions that were read from one store. */
class Tally {
  /** The keys of the damaged records. */
  readonly damaged = new Set<string>();
  lastMain = 1;
  readonly #store: Survey;
  readonly #found = new StoreDigest();
  readonly #withDamaged = new StoreDigest();
  #hasGap = false;
  /** The last main revision that was read. Unlike `lastMain`, it also counts corrupt records. */
  #seenMain = 1;

  constructor(store: Survey) {
    this.#store = store;
  }

  add(remnant: Remnant): void {
    if (remnant.kind === "gap") {
      this.#hasGap = true;
      return;
    }
    const main = revisionKeyMain(remnant.key);
    this.#hasGap ||= main > Math.max(this.#seenMain, this.#store.compactRevision) + 1;
    this.#seenMain = main;
    this.#withDamaged.add("key", remnant.key, remnant.value);
    if (remnant.kind === "damaged") this.damaged.add(bytesToLatin1(remnant.key));
    else {
      this.#found.add("key", remnant.key, remnant.value);
      this.lastMain = main;
    }
  }

  /** The digest covers each revision's key and size, so it can confirm those of damaged records. */
  isDamageKnown(): boolean {
    const { digest } = this.#store;
    return digest !== undefined && digest.differenceOf(this.#withDamaged, "key") === undefined;
  }

  digestWith(offers: readonly Offer[]): StoreDigest {
    const digest = StoreDigest.decode(this.#found.encode(new Uint8Array(0)))!;
    for (const { main, sub, bytes } of offers) digest.addRevision(main, sub, bytes);
    return digest;
  }

  /** Whether the store has all of its revisions, once these offers are added. */
  isWhole(offers: readonly Offer[] = []): boolean {
    const { digest, hasIndex } = this.#store;
    if (digest) return digest.differenceOf(this.digestWith(offers), "key") === undefined;
    const replaced = offers.filter(({ id }) => this.damaged.has(id));
    return hasIndex && !this.#hasGap && replaced.length === this.damaged.size;
  }
}

/**
 * Merges the stores' revisions in order. Each record is yielded once, from the first store that has
 * it. A gap or a corrupt record is yielded right after the record that precedes it in its store.
 * @throws StorageError "OTHER_HISTORY" if an unproven store has another record than the others
 */
async function* merged(
  stores: readonly Survey[],
  onRead?: (store: Survey, remnant: Remnant) => void,
): AsyncIterable<{ readonly store: Survey; readonly remnant: Remnant }> {
  const runs = stores.map((store) => ({
    store,
    rest: (async function* () {
      yield* store.revisions();
    })(),
    head: undefined as Extract<Remnant, { key: unknown }> | undefined,
  }));
  try {
    for (let due = runs; ;) {
      for (const run of due) {
        for (run.head = undefined; run.head === undefined;) {
          const { done, value: remnant } = await run.rest.next();
          if (done) break;
          onRead?.(run.store, remnant);
          if (remnant.kind === "record") run.head = remnant;
          else yield { store: run.store, remnant };
        }
      }
      const live = runs.filter(({ head }) => head !== undefined);
      const [first] = live.sort((left, right) => compareBytes(left.head!.key, right.head!.key));
      if (first === undefined) return;
      due = live.filter(({ head }) => compareBytes(head!.key, first.head!.key) === 0);
      const [unproven] = due.filter(({ store }) => store.isUnproven);
      const other =
        unproven && due.find((run) => !equalBytes(run.head!.value, unproven.head!.value));
      if (unproven && other) {
        const what = `its revision ${revisionKeyMain(first.head!.key)} differs from that in ${other.store.name}`;
        const message = `${unproven.store.name} is of another history: ${what}. Leave it out`;
        throw new StorageError("OTHER_HISTORY", message);
      }
      yield { store: first.store, remnant: first.head! };
    }
  } finally {
    for (const { rest } of runs) await rest.return();
  }
}
