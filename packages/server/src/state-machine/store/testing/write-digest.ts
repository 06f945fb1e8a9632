import { type Backend, BUCKETS } from "@kvorum/backends";
import { CONSISTENT_INDEX_KEY, StoreDigest } from "@kvorum/backends/digest";

/** Gives a store that has a position the digest of what it holds. */
export async function writeDigest(backend: Backend): Promise<void> {
  const digest = new StoreDigest();
  const view = await backend.view();
  for (const bucket of BUCKETS) {
    for await (const batch of view.scan(bucket)) digest.addBatch(bucket, batch);
  }
  await view.close();
  const value = digest.encode(backend.get("meta", CONSISTENT_INDEX_KEY)!);
  await backend.commit([{ bucket: "meta", key: CONSISTENT_INDEX_KEY, value }]);
}
