// A revision is the same in all stores of a history, but they end and were compacted at different
// revisions. So a store is given only the records that it must have had.
import type { Remnant } from "@kvorum/backends";
import { StoreDigest } from "@kvorum/backends/digest";
import { bytesToLatin1, compareBytes } from "@kvorum/base";
import { isTombstoneKey, KeyValueReader, revisionKeyMain, revisionKeySub } from "@kvorum/mvcc";
import { StorageError } from "../storage/storage-error.js";
import type { Survey } from "./survey.js";

export interface CompletedRevisions {
  readonly isWhole: boolean;
  /** How many more records the digest counts; undefined without a digest. */
  readonly missingRevisions: number | undefined;
  /** One for each record that was taken. */
  readonly givers: readonly Survey[];
  /** In order, with the gaps, and with the damaged records that nobody has replaced. */
  revisions(): AsyncIterable<Remnant>;
}

/** A record that the base lacks. */
interface Offer {
  /** Its key, with one character a byte. */
  readonly id: string;
  readonly main: number;
  readonly sub: number;
  readonly bytes: number;
  readonly giver: Survey;
  /** It lies between two records of the base that have damage between them. */
  readonly isInGap: boolean;
}

/** @throws (while iterating `revisions`) StorageError "IO" if the stores read differently then */
export async function completeRevisions(
  base: Survey,
  others: readonly Survey[],
): Promise<CompletedRevisions> {
  const tallies = new Map([base, ...others].map((store) => [store, new Tally(store)]));
  const own = tallies.get(base)!;
  const { later, compacted } = await collectOffers(tallies);
  const isSure = (offer: Offer): boolean => {
    if (own.damaged.has(offer.id)) return true;
    const giver = tallies.get(offer.giver)!;
    // A compaction leaves no trace of a deleted key, so the giver must know all deletions before it.
    if (offer.main <= base.compactRevision)
      return giver.isWhole() && giver.lastMain >= base.compactRevision;
    // The WAL is applied from the base's index on, so nothing may come from later entries.
    const isEarlier = (offer.giver.position?.index ?? Infinity) <= (base.position?.index ?? 0);
    return isEarlier || offer.main <= own.lastMain;
  };
  const sure = [...later, ...compacted].filter(isSure);
  const likely = [...sure, ...compacted.filter((offer) => offer.isInGap && !isSure(offer))];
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
  return { isWhole: own.isWhole(taken), missingRevisions, givers, revisions };
}

/**
 * Reads all stores once.
 * @param tallies the base's comes first
 * @returns the offers after the base's compaction, and those that it would have kept
 */
async function collectOffers(tallies: ReadonlyMap<Survey, Tally>) {
  const stores = [...tallies.keys()];
  const base = stores[0]!;
  const own = tallies.get(base)!;
  const reader = new KeyValueReader();
  const later: Offer[] = [];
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
    if (name === undefined || own.damaged.has(id)) later.push(offer);
    else if (!isTombstoneKey(key) || main === base.compactRevision) newest.set(name, offer);
  }
  return { later, compacted: [...newest.values()] };
}

/** What was read of one store's revisions. */
class Tally {
  /** The keys of the damaged records. */
  readonly damaged = new Set<string>();
  lastMain = 1;
  readonly #store: Survey;
  readonly #found = new StoreDigest();
  #hasGap = false;
  /** As `lastMain`, with the damaged records. */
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
    if (remnant.kind === "damaged") this.damaged.add(bytesToLatin1(remnant.key));
    else {
      this.#found.add("key", remnant.key, remnant.value);
      this.lastMain = main;
    }
  }

  digestWith(offers: readonly Offer[]): StoreDigest {
    const digest = StoreDigest.decode(this.#found.encode(new Uint8Array(0)))!;
    for (const { main, sub, bytes } of offers) digest.addRevision(main, sub, bytes);
    return digest;
  }

  /** Whether these offers make up for all that it has lost. */
  isWhole(offers: readonly Offer[] = []): boolean {
    const { digest, hasIndex } = this.#store;
    if (digest) return digest.differenceOf(this.digestWith(offers), "key") === undefined;
    const replaced = offers.filter(({ id }) => this.damaged.has(id));
    return hasIndex && !this.#hasGap && replaced.length === this.damaged.size;
  }
}

/**
 * Each record once, in order, from the first store that has it. Damage comes right after the record
 * that precedes it in its store.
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
    for (let due = runs; ; ) {
      for (const run of due) {
        for (run.head = undefined; run.head === undefined; ) {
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
      yield { store: first.store, remnant: first.head! };
    }
  } finally {
    for (const { rest } of runs) await rest.return();
  }
}
