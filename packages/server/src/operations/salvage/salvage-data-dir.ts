// Recovers as much as possible from a stopped member's corrupt store, its WAL, and other stores of
// its history. There are three outcomes:
//
//   the store is intact                                  --> nothing changes
//   some store can be completed, and the WAL reaches it  --> a repair: the history goes on
//   otherwise                                            --> a loss: a new history begins

import { openDataDir } from "../../data-dir/data-dir.js";
import { memberPath } from "../../data-dir/data-dir-paths.js";
import { StorageError } from "../../data-dir/storage-error.js";
import { MemberWal } from "../repair/member-wal.js";
import { acceptLoss } from "./accept-loss.js";
import { type CompletedStore, completeStore } from "./complete-store.js";
import { clearSuspicion, isIntact, repairFromWal, repairWith, sourceOf } from "./keep-history.js";
import { engineIn, openStores, unreadableStore } from "./open-stores.js";
import type { Salvage, SalvageOptions } from "./salvage.js";
import { isWalDamage } from "./salvage-log.js";
import { finishSwitch } from "./switch-history.js";

/**
 * Salvages a member. After an error or a crash, either the member is unchanged, or the next start
 * or call finishes the salvage.
 * @returns where the old store is kept, if it was replaced
 * @throws StorageError, also if no store can be read; errors of the engines and of `approve`
 */
export async function salvageDataDir(options: SalvageOptions): Promise<string | undefined> {
  const { fs, clock, approve, warn = () => {} } = options;
  const { engine } = await engineIn(options, options.dataDir);
  if (!engine.capabilities.persistent) {
    throw new StorageError("INVALID", `"${engine.name}" keeps no store on the disk`);
  }
  const format = { engine: engine.name, formatVersion: engine.formatVersion };
  const dataDir = await openDataDir({ ...options, ...format, finishesSalvage: true });
  const releases = [() => dataDir.release()];
  try {
    const context = { fs, engine, dataDir, warn };
    if ((await fs.stat(memberPath(dataDir, "salvaging"))) !== undefined) {
      return approve({ kind: "interrupted" }) ? await finishSwitch(context) : undefined;
    }
    if (!dataDir.hasWal && options.walDir === undefined) throw noWal(dataDir.walDirectory);
    await dataDir.lockLog();
    const wal = await MemberWal.read(context).catch((error: unknown) => {
      if (!isWalDamage(error)) throw error;
      return undefined;
    });
    const stores = await openStores(options, { ...context, wal }, (each) => releases.push(each));
    return await salvage({ ...context, ...stores, clock, approve, wal });
  } finally {
    for (const release of releases.reverse()) await release();
  }
}

/**
 * A missing WAL is refused, so that a forgotten --wal-dir doesn't lose the writes that only it has.
 */
function noWal(path: string): StorageError {
  const remedy =
    "Name the WAL's directory with --wal-dir. If the WAL is lost, name the directory for the new one";
  return new StorageError("NOT_FOUND", `there is no WAL in ${path}. ${remedy}`, { path });
}

async function salvage(member: Salvage): Promise<string | undefined> {
  const { wal, own, stores, approve } = member;
  const needed = Math.max(wal?.hardState.commit ?? 0, own?.position?.index ?? 0);
  const whole = wal !== undefined && needed <= wal.lastIndex ? { ...member, wal } : undefined;
  const completed: CompletedStore[] = [];
  for (const base of stores) {
    const others = stores.filter((other) => other !== base);
    const store = await completeStore(base, others);
    completed.push(store);
    if (whole === undefined || store.incomplete.length > 0) continue;
    if (base === own && store.taken.size === 0 && (await isIntact(whole, base))) {
      if (approve({ kind: "intact" })) await clearSuspicion(member);
      return undefined;
    }
    const source = await sourceOf(store, whole.wal);
    if (source !== undefined) return repairWith(whole, source, store);
  }
  if (whole?.wal.isComplete) return repairFromWal(whole);
  const gapOf = ({ base }: CompletedStore): number =>
    Math.max(0, (wal?.base.index ?? Number.MAX_SAFE_INTEGER) - (base.position?.index ?? 0));
  const [best] = completed.sort(
    (left, right) => gapOf(left) - gapOf(right) || left.incomplete.length - right.incomplete.length,
  );
  if (best === undefined) throw unreadableStore(new Error("its WAL has lost entries, too"));
  const knownRevision = Math.max(
    ...completed.map(({ lastRevision }) => lastRevision),
    ...[wal?.savedHistory, own?.history].flatMap((it) => it?.epochs ?? []).map((it) => it.revision),
  );
  return acceptLoss(member, best, knownRevision);
}
