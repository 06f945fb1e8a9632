import { basename, dirname, join } from "node:path";
import { type Clock, type FileSystem, removeInSteps } from "@kvorum/base";
import { checkpointPath } from "../data-dir-paths.ts";
import { hasWal } from "../wal/read-wal.ts";

export interface RemoveStoreOptions {
  readonly fs: FileSystem;
  /** The directory of a closed engine, beside the one in use. */
  readonly directory: string;
  /** For sleeping between the steps. Without it the removal is not throttled. */
  readonly clock?: Clock;
  /** True while the member starts or stops: the remaining files are then removed at once. */
  readonly skipsPauses?: () => boolean;
}

/**
 * Removes the files of an unused engine and its index checkpoint. Large files are removed in steps,
 * so that WAL writes don't wait. After a crash the next start removes the rest, because engine.json
 * names another directory.
 *
 * A directory that is a link or a mount is left alone, since it may hold more than the engine's
 * files. So is a directory that contains the --wal-dir.
 */
export async function removeStore(options: RemoveStoreOptions): Promise<void> {
  const { fs, directory } = options;
  const isOwn = (await fs.stat(directory)) !== undefined && !(await fs.isElsewhere?.(directory));
  if (isOwn && !(await holdsWal(fs, directory))) {
    for (const name of await fs.list(directory)) {
      if (options.skipsPauses?.()) break;
      const isDirectory = (await fs.stat(join(directory, name)))?.isDirectory;
      if (!isDirectory) await removeInSteps({ ...options, name });
    }
    await fs.remove(directory, { recursive: true });
  }
  const parent = dirname(directory);
  const checkpoint = `${basename(checkpointPath(directory))}.`;
  for (const name of await fs.list(parent)) {
    if (name.startsWith(checkpoint)) await fs.remove(join(parent, name));
  }
}

async function holdsWal(fs: FileSystem, directory: string): Promise<boolean> {
  for (const name of await fs.list(directory)) {
    const path = join(directory, name);
    if (!(await fs.stat(path))?.isDirectory || (await fs.isElsewhere?.(path))) continue;
    if ((await hasWal(fs, path)) || (await holdsWal(fs, path))) return true;
  }
  return false;
}
