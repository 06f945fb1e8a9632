// Completes a corrupt store with the records that other stores of its history still have. The
// store's digest tells whether anything is still missing.
import type { Bucket } from "@kvorum/backends";
import { StoreDigest } from "@kvorum/backends/digest";
import { latin1ToBytes } from "@kvorum/base";
import { type CompletedRevisions, completeRevisions } from "./complete-revisions.ts";
import type { Content } from "./content.ts";
import type { Records, Survey } from "./survey.ts";

export interface CompletedStore
  extends Content,
    Pick<CompletedRevisions, "missingRevisions" | "isDamageKnown" | "lastRevision"> {
  readonly base: Survey;
  /** The buckets that may still differ from what the store had. */
  readonly incomplete: readonly Bucket[];
  /** How many records came from each of the other stores, by the store's name. */
  readonly taken: ReadonlyMap<string, number>;
  /** The names of the unproven stores among the base and those that gave records. */
  readonly unproven: readonly string[];
}

export async function completeStore(
  base: Survey,
  others: readonly Survey[],
): Promise<CompletedStore> {
  const { isWhole, givers, ...revisions } = await completeRevisions(base, others);
  const incomplete: Bucket[] = isWhole ? [] : ["key"];
  const taken = new Map<string, number>();
  const count = ({ name }: Survey, more: number) => taken.set(name, (taken.get(name) ?? 0) + more);
  for (const giver of givers) count(giver, 1);
  const buckets = new Map<Bucket, Records>();
  for (const [bucket, { records: own }] of base.buckets) {
    const found = candidatesFor(bucket, base, others).find(({ records }) =>
      isProven(bucket, base, records),
    );
    buckets.set(bucket, found?.records ?? own);
    if (found === undefined) incomplete.push(bucket);
    else if (found.giver) count(found.giver, Math.max(1, found.records.size - own.size));
  }
  const used = [base, ...others.filter(({ name }) => taken.has(name))];
  const unproven = used.filter(({ isUnproven }) => isUnproven).map(({ name }) => name);
  return { base, buckets, incomplete, taken, unproven, ...revisions };
}

/**
 * Lists possible contents of a bucket other than "key". Unlike a revision, its records change, so
 * another store's may be older or newer. The caller takes a candidate only if it matches the
 * digest.
 */
function candidatesFor(bucket: Bucket, base: Survey, others: readonly Survey[]) {
  const { records: own, damaged } = base.buckets.get(bucket)!;
  const candidates: { readonly records: Records; readonly giver?: Survey }[] = [{ records: own }];
  if (base.digest === undefined || isProven(bucket, base, own)) return candidates;
  for (const giver of others) {
    const theirs = [...giver.buckets.get(bucket)!.records];
    const named = theirs.filter(([key]) => damaged.has(key));
    const mixes = [
      [...named, ...own],
      [...theirs, ...own],
    ];
    // Another store's "meta" is never taken whole. The digest doesn't cover the record with the
    // applied index, so it would accept the wrong index.
    if (bucket !== "meta") mixes.push(theirs);
    for (const records of mixes) candidates.push({ records: new Map(records), giver });
  }
  return candidates;
}

function isProven(bucket: Bucket, base: Survey, records: Records): boolean {
  const { digest, hasIndex, buckets } = base;
  if (digest === undefined)
    return !buckets.get(bucket)!.hasDamage && (hasIndex || bucket !== "meta");
  const found = new StoreDigest();
  for (const [key, value] of records) found.add(bucket, latin1ToBytes(key), value);
  return digest.differenceOf(found, bucket) === undefined;
}
