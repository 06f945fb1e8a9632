import type { FillingStore } from "@kvorum/backends";
import { type ByteSource, type RecordBlock, readBlocks } from "@kvorum/backends/recordstream";
import { Importer } from "./importer.js";

/**
 * Puts the records of another member's store into an engine as they arrive; resolves when all are
 * committed. When it rejects, the engine holds a part of them and should be discarded.
 * @param onBlock sees each block before it is committed
 * @throws BackendError "FORMAT" when the stream is damaged; those of `Backend.commit` and the source
 */
export async function importRecords(
  source: ByteSource,
  backend: Pick<FillingStore, "commit">,
  onBlock: (block: RecordBlock) => void,
): Promise<void> {
  const importer = new Importer(backend, () => {});
  try {
    for await (const block of readBlocks(source)) {
      onBlock(block);
      await importer.add(block.bucket, block, block.free);
    }
    await importer.finish();
  } catch (error) {
    await importer.abandon();
    throw error;
  }
}
