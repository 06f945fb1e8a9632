import { BackendError } from "@kvorum/backends";
import { type FileSystem, pause, withoutRemedy } from "@kvorum/base";
import type { MemberOptions } from "../member-options.js";
import { isCorruption } from "../state/is-corruption.js";
import { StorageError } from "../storage/storage-error.js";
import { filesOfStore } from "../storage/unnamed-stores.js";
import { repairLimits } from "./limits.js";

/**
 * Calls `open`, and throws an error that blames the store only if it recurs. A library may report
 * a passing EIO as corruption: SQLite does for a read, and LevelDB ignores a failed listing and
 * then misses its files. Source: unixRead in os_unix.c, DBImpl::Recover in db_impl.cc.
 */
export async function confirmingDamage<Opened>(
  { fs, clock, logger, signal, engine }: MemberOptions,
  open: () => Promise<Opened>,
): Promise<Opened> {
  let endMs: number | undefined;
  for (let reopens = 0; ; reopens++) {
    try {
      return await open();
    } catch (error) {
      if (!engine.capabilities.persistent || !blamesStore(error)) throw error;
      endMs ??= clock.nowMs() + repairLimits.reopeningMsMax;
      if (reopens >= (await reopensToConfirm(fs, error)) || clock.nowMs() > endMs) throw error;
      logger.warn("the store may be corrupt; opening it again", { error: withoutRemedy(error) });
      await pause(clock, repairLimits.reopenPauseMs, signal);
      signal?.throwIfAborted();
    }
  }
}

async function reopensToConfirm(fs: FileSystem, error: Error): Promise<number> {
  if (error instanceof StorageError) {
    // No failed read explains another history or a missing store. It may explain an outdated one.
    const isCertain =
      needsPeer(error) ||
      error.path === undefined ||
      (await filesOfStore(fs, error.path)).length === 0;
    return isCertain ? 0 : 1;
  }
  // A checksum or the digest was compared with data that were read. A library's word says less.
  const isCompared = !(error instanceof BackendError) || error.message.includes("wrong checksum");
  return isCompared ? 1 : repairLimits.reopensMax;
}

/** Whether the WAL may be the cause. Then neither it nor the archive, its copy, is a source. */
export function needsPeer(damage: Error): boolean {
  return damage instanceof StorageError && ["OTHER_HISTORY", "DIVERGED"].includes(damage.code);
}

/** Whether the error of a start blames the store. An IO error doesn't: it may pass. */
export function blamesStore(error: unknown): error is Error {
  if (error instanceof StorageError) return error.isStoreLost;
  return isCorruption(error) && !(error instanceof BackendError && error.code === "IO");
}

/** An empty directory may be the mount point of a volume that is not mounted. */
export async function mayBeUnmounted(fs: FileSystem, engineDirectory: string): Promise<boolean> {
  if ((await fs.stat(engineDirectory)) === undefined) return false;
  return (await filesOfStore(fs, engineDirectory)).length === 0;
}
