import { cleanUpAfter, pause, rethrowInvariant } from "@kvorum/base";
import { isLoss } from "../../error.js";
import type { StoreState } from "../../store-state.js";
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
  readonly isCompacting: () => boolean;
  readonly log: ((message: string, fields: Readonly<Record<string, unknown>>) => void) | undefined;
}

/** Scrubs the records that the start skipped, to find corruption even if no client reads them. */
export async function checkRecords(
  { records, clock }: StoreState,
  { checkpoints, upTo, isStopped, isCompacting, log }: CheckOptions,
): Promise<void> {
  const { fs, path, onCorruption, isCorruption = () => true } = checkpoints;
  const pace = { pauseFactor: () => limits.pauseFactor, isStopped };
  // Old records can be counted only after the compaction that the start is about to resume.
  while (records.sizes.maybeDeletedUpTo !== -1 && !isStopped()) {
    await pause(clock, limits.pauseMsMax);
    if (!isCompacting()) break;
  }
  let failures = 0;
  for (let from = 0; !isStopped(); await pause(clock, limits.pauseMsMax)) {
    try {
      for await (const batch of pacedScan({ records, clock, from, upTo, ...pace })) {
        batch.moveTo(0);
        from = batch.main;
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
      // Without the checkpoint, the next start reads everything and fails with the cause. Keep it
      // after a loss, though: only the checkpoint reveals lost records.
      if (!isLoss(error)) await cleanUpAfter(error, () => removeIfPresent(fs, path + INDEX_ENDING));
      onCorruption?.(error);
      return;
    }
  }
}
