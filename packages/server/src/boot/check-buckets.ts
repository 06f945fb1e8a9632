import type { Backend, Bucket } from "@kvorum/backends";

/** A member asks these for single records; all others it reads as a whole. */
const ASKED_BY_NAME: readonly Bucket[] = ["auth", "cluster", "meta"];

/**
 * Has the engine check records that nobody else would. One whose key is damaged is just not found, and
 * its absence has a meaning: that authentication is off, that no entry was applied yet.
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
