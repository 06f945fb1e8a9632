import type { BoltStream } from "@kvorum/backends/boltfile";
import { type LogIndex, shellWord } from "@kvorum/base";
import { isLoss, MvccError, verifiedView } from "@kvorum/mvcc";
import { dataDirPaths } from "../data-dir-paths.js";
import { readPosition } from "../position.js";
import { type StoppedStoreLocation, withStoppedStore } from "../stopped-store.js";
import { StorageError } from "../storage-error.js";
import { readLastIndex } from "../wal/read-wal.js";
import { saveSnapshot } from "./save-snapshot.js";

export interface ExportOptions extends StoppedStoreLocation {
  /** Replaces "<data-dir>/member/wal" (--wal-dir). */
  readonly walDir?: string | undefined;
  /** Takes the snapshot file; what it has not read when it settles is dropped. */
  readonly take: (snapshot: BoltStream) => Promise<void>;
}

export interface ExportReport {
  /** The last entry whose effect the snapshot has. */
  readonly index: LogIndex;
  /** The last entry of the log, or why that is unknown. */
  readonly logEnd: LogIndex | StorageError;
}

/**
 * Creates a snapshot file from a stopped member's engine, much as etcd's users copy
 * `member/snap/db`. It needs no WAL, and applies nothing from it.
 * @throws StorageError "NOT_FOUND" when the engine is empty; MvccError "LOST" if it differs from its
 *   digest; as `withStoppedStore` and `take`
 */
export function exportStore(options: ExportOptions): Promise<ExportReport> {
  return withStoppedStore(options, async (backend, path) => {
    const { index } = readPosition((bucket, key) => backend.get(bucket, key));
    if (index === 0) {
      const advice = "If the log has them, start the member, and use kvorumctl snapshot save";
      throw new StorageError("NOT_FOUND", `${path} holds no data. ${advice}`, { path });
    }
    const snapshot = await saveSnapshot(verifiedView(await backend.view())).catch(
      (error: unknown) => {
        throw isLoss(error) ? withSalvageAdvice(error, options) : error;
      },
    );
    try {
      await options.take(snapshot);
    } finally {
      await snapshot.chunks.return();
    }
    return { index, logEnd: await logEndOf(options) };
  });
}

/** This command is how an operator saves what is left of a sole member. */
function withSalvageAdvice(loss: MvccError, { dataDir }: ExportOptions): MvccError {
  const accept = `kvorumutl accept --data-dir ${shellWord(dataDir)}`;
  const message = `${loss.message}. To save what is left, first run ${accept}`;
  return new MvccError(loss.code, message, { cause: loss });
}

async function logEndOf({ fs, dataDir, walDir }: ExportOptions): Promise<LogIndex | StorageError> {
  try {
    return await readLastIndex(fs, dataDirPaths(dataDir, walDir).walDirectory);
  } catch (error) {
    if (error instanceof StorageError) return error;
    throw error;
  }
}
