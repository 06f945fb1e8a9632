import { type Backend, BackendError } from "@kvorum/backends";
import { progressLines } from "@kvorum/base";
import type { MemberOptions } from "./member-options.ts";

/**
 * Frees the engine's unused space if there is at least `defragmentAtStartBytes` of it. This runs
 * before the member serves, so no request waits for an engine that blocks while it defragments.
 * Counterpart: etcd's maybeDefragBackend.
 * @throws BackendError
 */
export async function defragmentAtStart(
  backend: Pick<Backend, "stat" | "defragment">,
  options: Pick<MemberOptions, "defragmentAtStartBytes" | "clock" | "logger" | "signal">,
): Promise<void> {
  const { defragmentAtStartBytes = 0, clock, logger } = options;
  if (defragmentAtStartBytes === 0) return;
  const { sizeBytes, sizeInUseBytes } = backend.stat();
  const fields = {
    "current-db-size-bytes": sizeBytes,
    "current-db-size-in-use-bytes": sizeInUseBytes,
    "bootstrap-defrag-threshold-bytes": defragmentAtStartBytes,
  };
  if (sizeBytes - sizeInUseBytes < defragmentAtStartBytes) {
    logger.info("Skipping defragmentation", fields);
    return;
  }
  logger.info("starting defragment", fields);
  const startMs = clock.nowMs();
  const maySkipPauses = () => true;
  const lines = progressLines(clock, "bytes", (progress) =>
    logger.info("defragment in progress", progress),
  );
  try {
    await backend.defragment(({ doneBytes, totalBytes }) => {
      options.signal?.throwIfAborted();
      lines(doneBytes, totalBytes);
    }, maySkipPauses);
  } catch (error) {
    if (!(error instanceof BackendError) || error.code !== "NO_SPACE") throw error;
    // Throws if the store has failed; one that has only refused goes on.
    backend.stat();
    logger.warn("failed to defragment", { error: error.message });
    return;
  }
  const after = backend.stat();
  logger.info("finished defragment", {
    "current-db-size-bytes": after.sizeBytes,
    "current-db-size-in-use-bytes": after.sizeInUseBytes,
    took: `${(clock.nowMs() - startMs).toFixed(0)}ms`,
  });
}
