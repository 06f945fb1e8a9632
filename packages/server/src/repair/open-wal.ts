import { BackendError } from "@kvorum/backends";
import { REPLACE_MEMBER } from "@kvorum/base";
import type { InstallContext } from "../state/install-snapshot.js";
import { isCorruption } from "../state/is-corruption.js";
import { readPosition } from "../storage/position.js";
import { filesOfStore } from "../storage/unnamed-stores.js";
import { secureLog } from "../storage/wal/secure-log.js";
import { MemberWal } from "./member-wal.js";
import { RepairError } from "./repair-error.js";

/**
 * Locks and reads the WAL of a member that is to be repaired.
 * @param isDurable first makes the WAL durable, as a start does
 * @throws StorageError if the WAL is corrupt; RepairError "REFUSED" if it has lost entries
 */
export async function openWalForRepair(
  context: InstallContext,
  { isDurable }: { readonly isDurable: boolean },
): Promise<MemberWal> {
  const { fs, dataDir } = context;
  await dataDir.lockLog();
  if (isDurable) await secureLog(fs, dataDir.walDirectory);
  const wal = await MemberWal.read({ fs, dataDir });
  const needed = Math.max(wal.hardState.commit, await readAppliedIndex(context));
  if (needed <= wal.lastIndex) return wal;
  throw new RepairError(
    "REFUSED",
    `the WAL in ${dataDir.walDirectory} ends with entry ${wal.lastIndex}, though the member had ` +
      `those up to ${needed}, so it may have lost acknowledged writes; ${REPLACE_MEMBER}`,
  );
}

/** The old store's index, if it can still be read: a new store would hide that it is ahead. */
async function readAppliedIndex({ fs, engine, dataDir, warn }: InstallContext): Promise<number> {
  const { engineDirectory: directory } = dataDir;
  if ((await filesOfStore(fs, directory)).length === 0) return 0;
  try {
    const backend = await engine.open({ directory, warn });
    try {
      return readPosition((bucket, key) => backend.get(bucket, key)).index;
    } finally {
      await backend.close();
    }
  } catch (error) {
    if (isCorruption(error)) return 0;
    if (!(error instanceof BackendError) || error.code !== "IO") throw error;
    warn(`the old store's index can't be compared with the WAL: ${error.message}`);
    return 0;
  }
}
