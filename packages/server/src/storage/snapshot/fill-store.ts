import type { Backend, FastEngine, FillingStore, OpenOptions } from "@kvorum/backends";
import type { FileSystem } from "@kvorum/base";
import { ArrivingIndex } from "@kvorum/mvcc";
import { checkpointPath } from "../data-dir-paths.js";

/** Commits the content of a new store; resolves when the last commit has. */
export type Fill = (store: Pick<FillingStore, "commit">) => Promise<void>;

/**
 * Creates a store that durably holds all that `fill` commits. If this rejects, or the process ends
 * first, the directory is in an undefined state and must be removed.
 * @throws BackendError; errors of `fill`
 */
export async function fillStore(
  engine: FastEngine,
  { fill, ...options }: OpenOptions & { readonly fill: Fill },
): Promise<Backend> {
  if (engine.openToFill === undefined) return filled(await engine.open(options), fill);
  const store = await filled(await engine.openToFill(options), fill);
  await store.close();
  return engine.open(options);
}

/**
 * If the store is large, writes a checkpoint from the records that `fill` passes to `index`, so
 * that they need not be read again when the store is opened.
 */
export function withCheckpoint(
  { fs, directory }: { readonly fs: FileSystem; readonly directory: string },
  fill: (store: Pick<FillingStore, "commit">, index: ArrivingIndex) => Promise<void>,
): Fill {
  return async (store) => {
    const index = new ArrivingIndex();
    await fill(store, index);
    await index.write({ fs, path: checkpointPath(directory) });
  };
}

async function filled<Store extends FillingStore>(store: Store, fill: Fill): Promise<Store> {
  try {
    await fill(store);
    return store;
  } catch (error) {
    // Cleanup errors are dropped: the first error says what is wrong.
    await store.close().catch(() => {});
    throw error;
  }
}
