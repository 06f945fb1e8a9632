import type { Backend, FastEngine, FillingStore, OpenOptions } from "@kvorum/backends";
import { type ByteSource, type RecordBlock, readBlocks } from "@kvorum/backends/recordstream";
import type { FileSystem } from "@kvorum/base";
import { ArrivingIndex } from "@kvorum/mvcc";
import { checkpointPath } from "../data-dir-paths.ts";
import { Importer } from "./importer.ts";

/** Adds the content of a new store. */
export type Fill = (importer: Pick<Importer, "add">) => Promise<void>;

/**
 * Creates a store that durably holds all that `fill` adds, with its digest. If this rejects, or the
 * process ends first, the directory is in an undefined state and must be removed.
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
  fill: (importer: Pick<Importer, "add">, index: ArrivingIndex) => Promise<void>,
): Fill {
  return async (importer) => {
    const index = new ArrivingIndex();
    await fill(importer, index);
    await index.write({ fs, path: checkpointPath(directory) });
  };
}

export interface ImportRecordsOptions {
  /** See `FastEngine`. Compressed values may come all the same, after a restart with other flags. */
  readonly takesCompressed: boolean | undefined;
  /** Sees each block before it is imported; it must copy what it keeps. */
  readonly onBlock: (block: RecordBlock) => void;
}

/**
 * Imports the records of another member's store as they arrive.
 * @throws BackendError "FORMAT" when the stream is corrupt; errors of the importer and the source
 */
export async function importRecords(
  source: ByteSource,
  importer: Pick<Importer, "add">,
  { takesCompressed, onBlock }: ImportRecordsOptions,
): Promise<void> {
  for await (const block of readBlocks(source)) {
    onBlock(block);
    await importer.add(block.bucket, block, takesCompressed ? block.compressed : undefined);
  }
}

async function filled<Store extends FillingStore>(store: Store, fill: Fill): Promise<Store> {
  const importer = new Importer(store);
  try {
    await fill(importer);
    await importer.finish();
    return store;
  } catch (error) {
    await importer.abandon();
    // Cleanup errors are dropped: the first error says what is wrong.
    await store.close().catch(() => {});
    throw error;
  }
}
