import { cleanUpAfter, pause, rethrowInvariant } from "@kvorum/base";
import type { StoreState } from "../../store-state.js";
import { compareRevisions, revisionAfter } from "../scrub-store.js";
import { type CheckpointLocation, INDEX_ENDING, removeIfPresent } from "./checkpoint-location.js";
import { limits } from "./limits.js";
import { pacedScan } from "./paced-scan.js";

export interface CorruptionOptions {
  /** Called when a record that the start skipped turns out to be corrupt or lost. */
  readonly onCorruption?: (error: unknown) => void;
  /**
   * Tells corruption from a transient error, such as a lack of file descriptors. By default every
   * error counts as corruption.
   */
  readonly isCorruption?: (error: unknown) => boolean;
}

interface CheckOptions {
  readonly checkpoints: CheckpointLocation & CorruptionOptions;
  /** The last revision that the start took from the checkpoint. */
  readonly upTo: number;
  readonly isStopped: () => boolean;
  readonly log: ((message: string, fields: Readonly<Record<string, unknown>>) => void) | undefined;
}

/**
 * Scrubs the records that the start skipped, to find corruption even if no client reads them. The
 * start has compared the checkpoint with the digest; this compares the engine with the checkpoint.
 */
export async function checkRecords(
  { records, clock }: StoreState,
  { checkpoints, upTo, isStopped, log }: CheckOptions,
): Promise<void> {
  const { fs, path, onCorruption, isCorruption = () => true } = checkpoints;
  const pace = { pauseFactor: () => limits.pauseFactor, isStopped };
  let failures = 0;
  for (let from = 0; !isStopped(); await pause(clock, limits.pauseMsMax)) {
    try {
      let next = { main: from, sub: 0 };
      for await (const batch of pacedScan({ records, clock, from, upTo, ...pace })) {
        await compareRevisions(records, batch, next);
        next = revisionAfter(batch);
        from = next.main;
      }
      return;
    } catch (error) {
      rethrowInvariant(error);
      if (isStopped()) return;
      if (!isCorruption(error)) {
        const text = "failed to check stored records; trying again";
        if (failures++ === 0) log?.(text, { error: String(error) });
        continue;
      }
      // Without the checkpoint, the next start reads everything and fails with the cause.
      await cleanUpAfter(error, () => removeIfPresent(fs, path + INDEX_ENDING));
      onCorruption?.(error);
      return;
    }
  }
}
