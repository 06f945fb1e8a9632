import type { BoltStream } from "@kvorum/backends/boltfile";
import { withoutRemedy } from "@kvorum/base";
import { verifiedView } from "@kvorum/mvcc";
import { acceptCommand } from "../../data-dir/accept-command.ts";
import { dataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { refusePendingJump } from "../../data-dir/revision-jump.ts";
import { saveSnapshot } from "../../data-dir/snapshot/save-snapshot.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import { isCorruption } from "../../state-machine/store/is-corruption.ts";
import { type ReplayedStore, type ReplayOptions, withReplayedStore } from "./replayed-store.ts";

export interface ExportOptions extends ReplayOptions {
  /** Consumes the snapshot file. Whatever it has not read when it settles is discarded. */
  readonly take: (snapshot: BoltStream) => Promise<void>;
}

export type ExportReport = Omit<ReplayedStore, "backend">;

/**
 * Creates a snapshot file from a stopped member's store and WAL.
 * @throws StorageError "NOT_FOUND" when neither has data, "CORRUPT" if the store is damaged; as
 *   `refusePendingJump`, `withReplayedStore` and `take`
 */
export function exportStore(options: ExportOptions): Promise<ExportReport> {
  const { dataDir: path } = options;
  return withReplayedStore(options, async ({ backend, ...report }) => {
    if (report.index === 0) throw new StorageError("NOT_FOUND", `${path} holds no data`, { path });
    const location = { fs: options.fs, dataDir: dataDirPaths(path) };
    await refusePendingJump(location, backend.get.bind(backend));
    const snapshot = await saveSnapshot(verifiedView(await backend.view()));
    try {
      await options.take(snapshot);
    } finally {
      await snapshot.chunks.return();
    }
    return report;
  }).catch((error: unknown) => {
    throw isCorruption(error) ? withSalvageAdvice(error, options) : error;
  });
}

/**
 * Adds the `kvorumutl accept` command, which salvages a corrupt store, to the error. The operator
 * may be trying to save a sole member's last data.
 */
function withSalvageAdvice(damage: Error, { dataDir, walDir }: ExportOptions): StorageError {
  const accept = acceptCommand(dataDirPaths(dataDir, walDir));
  const message = `${withoutRemedy(damage)}. To save what is left, first run ${accept}`;
  return new StorageError("CORRUPT", message, { path: dataDir, cause: damage });
}
