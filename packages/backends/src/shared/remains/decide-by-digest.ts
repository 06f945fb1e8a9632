import type { Remnant } from "../../port/fast-paths.ts";
import { BUCKETS, type Bucket } from "../../port/port.ts";
import { isConsistentIndex, StoreDigest } from "../digest/store-digest.ts";

/**
 * Tells a reader whether to believe what no checksum covers, such as a pointer to a page that is
 * listed as free, or a deletion in a corrupt block.
 */
export type Trusts = () => boolean;

type Read = (bucket: Bucket, trusts: Trusts) => Iterable<Remnant>;

/**
 * Lets a reader believe such evidence only if the result is exactly what the store's digest says.
 * The first doubt in a bucket costs one more pass over it.
 */
export function decideByDigest(read: Read): (bucket: Bucket) => Iterable<Remnant> {
  const verdicts = new Map<Bucket, boolean>();
  const fits = (bucket: Bucket): boolean => {
    if (!verdicts.has(bucket)) verdicts.set(bucket, fitsDigest(read, bucket));
    return verdicts.get(bucket)!;
  };
  // The digest is in "meta", and an outdated copy of that bucket fits its own digest.
  return (bucket) => read(bucket, () => (bucket === "meta" ? BUCKETS.every(fits) : fits(bucket)));
}

function fitsDigest(read: Read, bucket: Bucket): boolean {
  let digest: StoreDigest | undefined;
  for (const each of read("meta", () => true)) {
    if (each.kind === "record" && isConsistentIndex("meta", each.key))
      digest = StoreDigest.decode(each.value);
  }
  if (digest === undefined) return false;
  const found = new StoreDigest();
  // The digest covers only a revision's key and size, which a damaged one may still have.
  for (const each of read(bucket, () => true)) {
    if (each.kind !== "gap") found.add(bucket, each.key, each.value);
  }
  return digest.differenceOf(found, bucket) === undefined;
}
