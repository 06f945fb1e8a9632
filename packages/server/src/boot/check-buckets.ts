import type { Backend, Bucket } from "@kvorum/backends";

/** A member only looks up single keys in these buckets; it reads all other buckets in full. */
const ASKED_BY_NAME: readonly Bucket[] = ["auth", "cluster", "meta"];

/**
 * Makes the engine verify records that nothing else would scan. A lookup simply misses a record
 * whose key is corrupt, and a missing record has a meaning: that authentication is off, or that no
 * entry was applied yet.
 * @throws BackendError "CORRUPT"
 */
export async function checkBuckets(backend: Backend): Promise<void> {
  const view = await backend.view();
  try {
    for (const bucket of ASKED_BY_NAME) for await (const _ of view.scan(bucket));
  } finally {
    await view.close();
  }
}
