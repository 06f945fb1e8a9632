import { BackendError } from "@kvorum/backends";
import { REPLACE_MEMBER, SALVAGE_MEMBER } from "@kvorum/base";
import { StorageError } from "../../data-dir/storage-error.ts";
import { readPosition } from "../../data-dir/stores/position.ts";
import { filesOfStore } from "../../data-dir/stores/unnamed-stores.ts";
import { secureLog } from "../../data-dir/wal/secure-log.ts";
import type { InstallContext } from "../../state-machine/store/install-snapshot.ts";
import { isCorruption } from "../../state-machine/store/is-corruption.ts";
import { MemberWal } from "./member-wal.ts";
import { RepairError } from "./repair-error.ts";

/**
 * Locks and reads the WAL of a member that is to be repaired.
 * @param isDurable first makes the WAL durable, as a member does at startup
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
  const needed = Math.max(wal.hardState.commit, await readAppliedIndex(context, wal));
  if (needed <= wal.lastIndex) return wal;
  throw new RepairError(
    "REFUSED",
    `the WAL in ${dataDir.walDirectory} ends with entry ${wal.lastIndex}, though the member had ` +
      `those up to ${needed}, so it may have lost acknowledged writes; ${REPLACE_MEMBER}. ` +
      SALVAGE_MEMBER,
  );
}

/**
 * Reads the old store's applied index; 0 if that store is unreadable or has another history. An
 * index past the WAL's end shows that the WAL has lost entries, which a new store would hide.
 */
async function readAppliedIndex(context: InstallContext, wal: MemberWal): Promise<number> {
  const { fs, engine, dataDir, warn } = context;
  const { engineDirectory: directory } = dataDir;
  if ((await filesOfStore(fs, directory)).length === 0) return 0;
  try {
    const backend = await engine.open({ directory, warn });
    try {
      wal.refuseOtherHistory(backend);
      return readPosition((bucket, key) => backend.get(bucket, key)).index;
    } finally {
      await backend.close();
    }
  } catch (error) {
    if (isCorruption(error) || (error instanceof StorageError && error.isStoreLost)) return 0;
    if (!(error instanceof BackendError) || error.code !== "IO") throw error;
    warn(`the old store's index can't be compared with the WAL: ${error.message}`);
    return 0;
  }
}
