import { freeInSteps } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";

/** Source: with RocksDB's compactions and steps of 2 MiB alone, 3.7 GB piled up in 70 s. */
const URGENT_STEP_BYTES = 32 * 1024 * 1024;

export interface ReclaimOptions {
  readonly sizeBytes: number;
  /** Takes larger steps, and doesn't sleep between them. */
  readonly isUrgent?: boolean;
  /** Ends the steps. */
  readonly signal?: AbortSignal;
}

/**
 * Frees the space of a large file in steps, so that the member's WAL syncs don't wait behind it.
 * The file must be unlinked, and open only as `file`, a `FileHandle` for writing. The caller closes
 * it, which frees whatever is left.
 * @throws the file system's errors
 */
export function reclaimFile(
  file: { truncate(length: number): Promise<void> },
  { sizeBytes, isUrgent = false, signal }: ReclaimOptions,
): Promise<void> {
  const pace = isUrgent ? { stepBytes: URGENT_STEP_BYTES } : { clock: nodeClock };
  return freeInSteps(file, sizeBytes, { ...pace, skipsPauses: () => signal?.aborted === true });
}
