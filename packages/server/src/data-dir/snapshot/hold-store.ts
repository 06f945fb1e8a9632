import type { FastView } from "@kvorum/backends";
import type { File, FileSystem } from "@kvorum/base";
import { INDEX_ENDING, TOMBSTONES_ENDING } from "@kvorum/mvcc";
import { checkpointPath } from "../data-dir-paths.ts";

export interface HoldStoreOptions {
  readonly fs: FileSystem;
  /** Undefined where the checkpoint of the index is not wanted. */
  readonly engineDirectory: string | undefined;
  readonly takeView: () => Promise<FastView>;
}

/** A file of the checkpoint. */
export interface HeldFile {
  readonly file: File;
  /** How much of it goes with the view; undefined for all that it has when it is read. */
  readonly sizeBytes: number | undefined;
}

/** A view, and the checkpoint with which a start would open it. */
export interface HeldStore {
  readonly view: FastView;
  /** By what follows the dot in their names; none of a small store. */
  readonly checkpoint: ReadonlyMap<string, HeldFile>;
  close(): Promise<void>;
}

/**
 * Pins the current state of a store, to send it to another member.
 *
 * The checkpoint's index file is opened and measured before the view is taken, so it is never newer
 * than the view. The tombstone logs are opened afterwards, since the view's last compaction may
 * have created them. If they don't match, the receiver reads all records, as any start would.
 */
export async function holdStore(options: HoldStoreOptions): Promise<HeldStore> {
  const { fs, engineDirectory, takeView } = options;
  const checkpoint = new Map<string, HeldFile>();
  let view: FastView | undefined;
  const open = async (ending: string): Promise<void> => {
    if (engineDirectory === undefined) return;
    try {
      const file = await fs.open(checkpointPath(engineDirectory) + ending, "read");
      checkpoint.set(ending.slice(1), { file, sizeBytes: undefined });
      if (ending !== INDEX_ENDING) return;
      checkpoint.set(ending.slice(1), { file, sizeBytes: await file.sizeBytes() });
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
    }
  };
  const close = async (): Promise<void> => {
    await Promise.all([view?.close(), ...[...checkpoint.values()].map(({ file }) => file.close())]);
  };
  try {
    await open(INDEX_ENDING);
    view = await takeView();
    await open(TOMBSTONES_ENDING);
    return { view, checkpoint, close };
  } catch (error) {
    await close();
    throw error;
  }
}
