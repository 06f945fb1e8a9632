import { messageOf, pause, rethrowInvariant } from "@kvorum/base";
import { repairLimits } from "./limits.js";
import { RepairError } from "./repair-error.js";
import type { NewStore, RepairContext, RepairSource } from "./source.js";

export interface FetchOptions {
  /** What an operator can do if no source has a store. */
  readonly remedy: string;
  /**
   * Called after each round without a store.
   * @param isNews the reason has changed, or was last called news a minute ago
   */
  readonly onWait: (why: string, round: { readonly isNews: boolean }) => void;
}

/**
 * Tries the sources in order, round after round, until one has a store or none ever will.
 * @throws RepairError "REFUSED" with what each source has said; the reason of the signal
 */
export async function fetchStore(
  context: RepairContext,
  sources: readonly RepairSource[],
  { remedy, onWait }: FetchOptions,
): Promise<NewStore> {
  const { clock, signal } = context;
  const failures = new Map<RepairSource, unknown>();
  const mayWork = (source: RepairSource) => !isFinal(failures.get(source));
  let retryMs: number = repairLimits.retryMs;
  let told = { why: "", atMs: 0 };
  for (;;) {
    let hasTransferred = false;
    const onProgress: RepairContext["onProgress"] = (doneBytes, totalBytes) => {
      hasTransferred = true;
      context.onProgress(doneBytes, totalBytes);
    };
    for (const source of sources.filter(mayWork)) {
      try {
        return await source.fetch({ ...context, onProgress });
      } catch (error) {
        rethrowInvariant(error);
        signal?.throwIfAborted();
        failures.set(source, error);
      }
    }
    const tried = [...failures].map(([{ name }, error]) => `${name} (${describe(context, error)})`);
    const why = `it has tried ${tried.join(", and ")}. ${remedy}`;
    if (!sources.some(mayWork)) throw new RepairError("REFUSED", why);
    const isNews = why !== told.why || clock.nowMs() - told.atMs >= repairLimits.reminderMs;
    if (isNews) told = { why, atMs: clock.nowMs() };
    onWait(why, { isNews });
    // A question costs little, but a transfer costs the donor a scan of its whole store.
    if (hasTransferred) retryMs = Math.min(2 * retryMs, repairLimits.retryMsMax);
    await pause(clock, hasTransferred ? retryMs : repairLimits.retryMs, signal);
    signal?.throwIfAborted();
  }
}

function isFinal(error: unknown): boolean {
  return error instanceof RepairError && error.code === "UNSUITABLE";
}

function describe({ dataDir }: RepairContext, error: unknown): string {
  const { code } = error as { readonly code?: unknown };
  if (code !== "NO_SPACE" && code !== "ENOSPC") return messageOf(error);
  return `the disk has no space for the new store beside the old one; free some, or move away or delete the old store, ${dataDir.engineDirectory}`;
}
