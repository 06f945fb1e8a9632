import type { FillingStore } from "@kvorum/backends";
import { type ByteSource, type RecordBlock, readBlocks } from "@kvorum/backends/recordstream";
import { Importer } from "./importer.js";

export interface ImportRecordsOptions {
  /** See `FastEngine`. Compressed values may come all the same, after a restart with other flags. */
  readonly takesCompressed: boolean | undefined;
  /** Sees each block before it is committed. */
  readonly onBlock: (block: RecordBlock) => void;
}

/**
 * Puts the records of another member's store into an engine as they arrive; resolves when all are
 * committed. When it rejects, the engine holds a part of them and should be discarded.
 * @throws BackendError "FORMAT" when the stream is corrupt; those of `Backend.commit` and the
 * source
 */
export async function importRecords(
  source: ByteSource,
  backend: Pick<FillingStore, "commit">,
  { takesCompressed, onBlock }: ImportRecordsOptions,
): Promise<void> {
  const importer = new Importer(backend, () => {});
  try {
    for await (const block of readBlocks(source)) {
      onBlock(block);
      const { bucket, keys, values, free } = block;
      await importer.add(bucket, takesCompressed ? block : { keys, values }, free);
    }
    await importer.finish();
  } catch (error) {
    await importer.abandon();
    throw error;
  }
}
