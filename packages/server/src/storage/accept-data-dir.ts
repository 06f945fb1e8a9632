import { dirname, join } from "node:path";
import { type Backend, isEngineName } from "@kvorum/backends";
import { acceptStore, INDEX_ENDING } from "@kvorum/mvcc";
import { removeCorruptionNote } from "./corruption-note.js";
import { checkpointPath, dataDirPaths } from "./data-dir-paths.js";
import { readEngineFile } from "./engine-file.js";
import { type StoppedStoreLocation, withStoppedStore } from "./stopped-store.js";
import { StorageError } from "./storage-error.js";
import { filesOfStore } from "./unnamed-stores.js";

export interface AcceptOptions extends StoppedStoreLocation {
  /** Only reports the differences. */
  readonly isDryRun: boolean;
  /** Accepts a loss even if the store names other members, which may still have the records. */
  readonly isForced: boolean;
  readonly onProgress?: (doneBytes: number, totalBytes: number) => void;
}

export interface AcceptReport {
  /** How the store differed from its digest, a sentence for each bucket. */
  readonly differences: readonly string[];
  /** How many members the store names, this one included. */
  readonly members: number;
}

/**
 * Accepts a stopped member's store as it is: the digest is rewritten to match, so that a start no
 * longer refuses it. No record is changed.
 * @throws StorageError "INVALID" if it needs `isForced`, "NOT_FOUND" without a store; as
 *   `withStoppedStore` and `acceptStore`. Nothing was accepted then.
 */
export async function acceptDataDir(options: AcceptOptions): Promise<AcceptReport> {
  const { fs, isDryRun, isForced, onProgress } = options;
  await refuseMissingStore(options);
  return withStoppedStore(options, async (backend, engineDirectory) => {
    const members = await countMembers(backend);
    const { sizeInUseBytes } = backend.stat();
    const mayAccept = !isDryRun && (members <= 1 || isForced);
    const store = {
      view: () => backend.view(),
      commit: mayAccept ? backend.commit.bind(backend) : async () => {},
    };
    const differences = await acceptStore(store as Backend, {
      // An engine may compress its records.
      onProgress: (doneBytes) => onProgress?.(doneBytes, Math.max(doneBytes, sizeInUseBytes)),
    });
    if (isDryRun) return { differences, members };
    if (!mayAccept && differences.length > 0) throw hasOtherMembers(engineDirectory, differences);
    // The checkpoint still counts the lost records, and a start would miss them.
    const checkpoint = checkpointPath(engineDirectory) + INDEX_ENDING;
    if (mayAccept && (await fs.stat(checkpoint)) !== undefined) await fs.remove(checkpoint);
    const memberDirectory = dirname(engineDirectory);
    await removeCorruptionNote({ fs, dataDir: { memberDirectory, engineDirectory } });
    await fs.syncDirectory(memberDirectory);
    return { differences, members };
  });
}

/** An engine would create an empty store there, and that would pass. */
async function refuseMissingStore({ fs, dataDir }: StoppedStoreLocation): Promise<void> {
  const paths = dataDirPaths(dataDir);
  const stored = await readEngineFile(fs, paths);
  // Other engines may keep their data in another place.
  if (stored === undefined || !isEngineName(stored.engine)) return;
  const path = join(paths.memberDirectory, stored.directory);
  if ((await filesOfStore(fs, path)).length > 0) return;
  throw new StorageError("NOT_FOUND", `there is no store in ${path} to accept`, { path });
}

async function countMembers(backend: Backend): Promise<number> {
  const view = await backend.view();
  try {
    let count = 0;
    for await (const { keys } of view.scan("members")) count += keys.length;
    return count;
  } finally {
    await view.close();
  }
}

function hasOtherMembers(path: string, differences: readonly string[]): StorageError {
  const message =
    `${differences.join("; ")}. The cluster has other members, which may still have these ` +
    "records, and whose data would differ from this one's for good. Start this member to repair " +
    "it from them, or give --force. Nothing was changed";
  return new StorageError("INVALID", message, { path });
}
