import type { FastEngine, Remains, Remnant } from "../../port/fast-paths.ts";
import type { Bucket, OpenOptions, ScanRange } from "../../port/port.ts";
import { toBackendError } from "../errors/backend-errors.ts";
import { readAroundGaps } from "./read-around-gaps.ts";

/**
 * Opens a store to read what is left of it. An engine without a reader for that is opened read-only,
 * and read through the port, which never shows a damaged record.
 *
 * Nothing can be read without these parts:
 * - LMDB: the meta page and the list of tables of one of the last two commits, which a truncated
 *   file usually lacks.
 * - SQLite: the first page.
 * - LevelDB: `CURRENT` and the manifest.
 *
 * A bad page of LMDB or SQLite also loses the pages below it in the B-tree. A bad block of LevelDB
 * may undo its deletions, and damage in LevelDB's own log loses the later commits.
 * @throws BackendError "CORRUPT" if nothing can be read; others of the engine
 */
export async function openRemains(engine: FastEngine, options: OpenOptions): Promise<Remains> {
  if (engine.openRemains !== undefined) {
    return engine.openRemains(options.directory).catch((error: unknown) => {
      throw toBackendError(error, options.directory);
    });
  }
  const backend = await engine.open({ ...options, isReadOnly: true });
  async function* scan(bucket: Bucket, range: ScanRange): AsyncIterable<Remnant> {
    const view = await backend.view();
    try {
      for await (const { keys, values } of view.scan(bucket, range)) {
        for (const [i, key] of keys.entries()) yield { kind: "record", key, value: values[i]! };
      }
    } finally {
      await view.close();
    }
  }
  return { read: (bucket) => readAroundGaps(bucket, scan), close: () => backend.close() };
}
