import { messageOf, pause, rethrowInvariant } from "@kvorum/base";
import { repairLimits } from "../limits.ts";
import { RepairError } from "../repair-error.ts";
import type { NewStore, RepairContext, RepairSource } from "./source.ts";

export interface FetchOptions {
  /** What an operator can do if no source has a store. */
  readonly remedy: string;
  /**
   * Called after each round in which no source had a store.
   * @param isNews true if the reason has changed, and otherwise once a minute
   */
  readonly onWait: (why: string, round: { readonly isNews: boolean }) => void;
}

/**
 * Tries the sources in order, round after round, until one has a store or none ever will.
 * @throws RepairError "REFUSED" with each source's error; the signal's reason if it is aborted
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
    // Only failed transfers back off. Asking is cheap, but a transfer scans the donor's whole
    // store.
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
