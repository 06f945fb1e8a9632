import type { Backend, Bucket } from "@kvorum/backends";
import { checkStore } from "@kvorum/mvcc";

/** The start looks up single keys in these buckets before it opens the store. */
const ASKED_BY_NAME: readonly Bucket[] = ["members", "members_removed", "meta"];

/**
 * Verifies the records by which a start matches the store with its WAL. A lookup simply misses a
 * record that is lost or whose key is corrupt, and a missing record has a meaning: that no entry was
 * applied yet, or that the WAL is of another cluster.
 * @throws BackendError "CORRUPT"; MvccError "LOST"
 */
export async function checkBuckets(backend: Backend): Promise<void> {
  const view = await backend.view();
  await checkStore(view, { buckets: ASKED_BY_NAME }).finally(() => view.close());
}
