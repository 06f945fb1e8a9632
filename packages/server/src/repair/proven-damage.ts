import { BackendError } from "@kvorum/backends";
import { type FileSystem, REPAIR_MEMBER, REPLACE_MEMBER } from "@kvorum/base";
import { isCorruption } from "../state/is-corruption.js";
import { StorageError } from "../storage/storage-error.js";
import { filesOfStore } from "../storage/unnamed-stores.js";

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

/** What the error says is wrong, without the advice that a repair makes needless. */
export function reasonOf({ message }: Error): string {
  return message.replace(new RegExp(`[;:.]? ([Oo]therwise )?(${ADVICE}).*$`, "s"), "");
}

/** An engine module may give either. */
const ADVICE = `${REPAIR_MEMBER}|${REPLACE_MEMBER}`.replace(/[().]/g, "\\$&");
