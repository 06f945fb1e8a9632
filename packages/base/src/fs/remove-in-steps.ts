import type { Clock } from "../clock.ts";
import { Pacer } from "../scheduling/pacer.ts";
import type { File, FileSystem } from "./file-system.ts";

/**
 * Bytes freed in one step. Source: measured on ext4. While 64 MB were being freed, the slowest
 * synced write to another file took 14.9 ms if they were freed at once, 8.3 in steps of 8 MiB, and
 * 4.8 in steps of 2 MiB. With nothing being freed it took 4.9.
 */
export const FREE_STEP_BYTES = 2 << 20;

/** The sleep after each step, as a multiple of the step's duration. */
const SLEEP_RATIO = 2;

/** The errors with which some FUSE file systems refuse an unlinked file. Node can't name ESTALE. */
const NAMELESS_CODES = ["ENOENT", "ESTALE", "Unknown system error -116"];

export interface RemoveInStepsOptions {
  readonly fs: FileSystem;
  readonly directory: string;
  /** The file's name in the directory. */
  readonly name: string;
  /** Times the sleeps. Without it there are none. */
  readonly clock?: Clock | undefined;
  /** Asked before each step; once true, all that is left is freed at once. */
  readonly skipsPauses?: () => boolean;
  /** Called when a large file has been unlinked, before that is durable. */
  readonly onNameGone?: () => void;
}

/**
 * Removes a file without stalling other writers on its file system. A large file's space is
 * reclaimed in steps, with sleeps between them. Freeing 64 MB at once delays all other synced
 * writes on ext4 by some 10 to 15 ms.
 *
 *     unlinked -> directory synced -> (2 MiB freed -> sleep) ... -> closed
 *
 * The file is durably unlinked first, so a crash leaves the whole file or none, never a truncated
 * one. Remaining space is freed with the last handle, or when the file system is mounted again. A
 * file that has another hard link, as in a copy made by `cp -al`, stays whole.
 * @throws the file system's errors, including ENOENT. After the unlink they only delay the freeing.
 */
export async function removeInSteps(options: RemoveInStepsOptions): Promise<void> {
  const { fs, directory, name } = options;
  const path = `${directory}/${name}`;
  const sizeBytes = (await fs.stat(path))?.sizeBytes ?? 0;
  if (sizeBytes <= FREE_STEP_BYTES) return fs.remove(path);
  const file = await fs.open(path, "read-write");
  try {
    // Some FUSE file systems don't count hard links, so they could not report another one.
    const isCounted = (await file.nameCount?.()) !== 0;
    await fs.remove(path);
    options.onNameGone?.();
    await fs.syncDirectory(directory);
    if (!isCounted) return;
    await freeInSteps(file, sizeBytes, options).catch((error: unknown) => {
      // Closing it frees all that is left.
      if (!NAMELESS_CODES.includes((error as { readonly code?: string }).code ?? "")) throw error;
    });
  } finally {
    await file.close();
  }
}

export interface FreeInStepsOptions {
  /** Times the sleeps. Without it there are none. */
  readonly clock?: Clock | undefined;
  /** Asked before each step; once true, what is left stays for the caller's close. */
  readonly skipsPauses?: () => boolean;
  readonly stepBytes?: number;
}

/**
 * Truncates an unlinked file in steps. The caller closes it, which frees any remainder. The work is
 * the disk's, so the sleeps ignore a CPU limit.
 * @throws the file system's errors
 */
export async function freeInSteps(
  file: Pick<File, "truncate" | "nameCount">,
  sizeBytes: number,
  { clock, skipsPauses, stepBytes = FREE_STEP_BYTES }: FreeInStepsOptions,
): Promise<void> {
  if (((await file.nameCount?.()) ?? 0) > 0) return;
  const pacer = clock && new Pacer("file_reclaim", clock);
  for (let left = sizeBytes; left > 0 && !skipsPauses?.();) {
    const startMs = clock?.nowMs() ?? 0;
    left = Math.max(0, left - stepBytes);
    await file.truncate(left);
    await pacer?.sleep((clock!.nowMs() - startMs) * SLEEP_RATIO);
  }
}
