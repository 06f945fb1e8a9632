import { BackendError } from "@kvorum/backends";
import { type FileSystem, pause, withoutRemedy } from "@kvorum/base";
import type { MemberOptions } from "../../boot/member-options.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import { filesOfStore } from "../../data-dir/stores/unnamed-stores.ts";
import { isCorruption } from "../../state-machine/store/is-corruption.ts";
import { repairLimits } from "./limits.ts";

/**
 * Throws the failure of `open`. But if that blames the store, `open` is called again, and the error
 * is thrown only if it recurs. The reason is that a library may report a transient EIO as
 * corruption. SQLite does so for a failed read. LevelDB ignores a failed directory listing, and
 * then reports its files as missing.
 * Source: unixRead in os_unix.c, DBImpl::Recover in db_impl.cc.
 */
export async function reopenToConfirm<Opened>(
  { fs, clock, logger, signal, engine }: MemberOptions,
  failure: unknown,
  open: () => Promise<Opened>,
): Promise<Opened> {
  const endMs = clock.nowMs() + repairLimits.reopeningMsMax;
  for (let error = failure, reopens = 0; ; reopens++) {
    if (!engine.capabilities.persistent || !blamesStore(error)) throw error;
    if (reopens >= (await reopensToConfirm(fs, error)) || clock.nowMs() > endMs) throw error;
    logger.warn("the store may be corrupt; opening it again", { error: withoutRemedy(error) });
    await pause(clock, repairLimits.reopenPauseMs, signal);
    signal?.throwIfAborted();
    try {
      return await open();
    } catch (next) {
      error = next;
    }
  }
}

/** How many times the error must recur before it is believed. */
async function reopensToConfirm(fs: FileSystem, error: Error): Promise<number> {
  if (error instanceof StorageError) {
    // A transient read error can't make a store look missing, or of another history. It can make a
    // store look outdated.
    const isCertain =
      needsPeer(error) ||
      error.path === undefined ||
      (await filesOfStore(fs, error.path)).length === 0;
    return isCertain ? 0 : 1;
  }
  // A wrong checksum or digest is strong evidence, because the data was read successfully. A
  // library's own report of corruption is weaker.
  const isCompared = !(error instanceof BackendError) || error.message.includes("wrong checksum");
  return isCompared ? 1 : repairLimits.reopensMax;
}

/**
 * Whether only a peer can be the source of the repair. That is so if the WAL may have caused the
 * corruption, because the backup archive is a copy of the WAL.
 */
export function needsPeer(damage: Error): boolean {
  return damage instanceof StorageError && ["OTHER_HISTORY", "DIVERGED"].includes(damage.code);
}

/**
 * Whether an error at startup shows that the store is corrupt or lost. An IO error may be
 * transient.
 */
export function blamesStore(error: unknown): error is Error {
  if (error instanceof StorageError) return error.isStoreLost;
  return isCorruption(error) && !(error instanceof BackendError && error.code === "IO");
}

/** An empty directory may be the mount point of a volume that is not mounted. */
export async function mayBeUnmounted(fs: FileSystem, engineDirectory: string): Promise<boolean> {
  if ((await fs.stat(engineDirectory)) === undefined) return false;
  return (await filesOfStore(fs, engineDirectory)).length === 0;
}
