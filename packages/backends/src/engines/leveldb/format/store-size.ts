import { EstimatedSize, filesBytes } from "../../../shared/lifecycle/estimated-size.js";
import { Manifest } from "./manifest.js";

/**
 * Files that the directory listing doesn't count. The sizes of tables come from the manifest. The
 * manifest itself and LevelDB's text log hold no data, and grow until the next start.
 */
const UNCOUNTED = /\.ldb$|^MANIFEST-|^LOG(\.old)?$/;

/**
 * The size of the store in a directory. Tables that only a view still holds don't count: a quota
 * must not fill up with them.
 */
export function sizeOfStore(directory: string): EstimatedSize {
  let manifest: Manifest | undefined;
  return new EstimatedSize({
    async measure() {
      manifest ??= Manifest.open(directory);
      const tables = [...(manifest?.read().tables.values() ?? [])];
      const tableBytes = tables.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
      return tableBytes + (await filesBytes(directory, UNCOUNTED));
    },
    close: () => manifest?.close(),
  });
}
