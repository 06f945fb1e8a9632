// Recovers as much as possible from a stopped member's corrupt store, its WAL, and other stores of
// its history. There are three outcomes:
//
//   the store is intact                                  --> nothing changes
//   some store can be completed, and the WAL reaches it  --> a repair: the history goes on
//   otherwise                                            --> a loss: a new history begins
//
// Nothing shows that a store is complete if it has records of an unproven source. That is a loss.

import { openDataDir } from "../../data-dir/data-dir.ts";
import { memberPath } from "../../data-dir/data-dir-paths.ts";
import { StorageError } from "../../data-dir/storage-error.ts";
import { MemberWal } from "../repair/member-wal.ts";
import { isSoleVoter } from "../repair/placement.ts";
import { knownRevisions } from "../repair/refute-store.ts";
import { findMarkedStore } from "../repair/sources/local-sources.ts";
import { acceptLoss } from "./accept-loss.ts";
import { type CompletedStore, completeStore } from "./complete-store.ts";
import {
  clearSuspicion,
  finishRepair,
  isIntact,
  repairFromWal,
  repairWith,
  sourceOf,
} from "./keep-history.ts";
import { engineIn, openStores, unreadableStore } from "./open-stores.ts";
import type { Salvage, SalvageOptions } from "./salvage.ts";
import { isWalDamage } from "./salvage-log.ts";
import type { Survey } from "./survey.ts";
import { finishSwitch } from "./switch-history.ts";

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
    const context = { fs, engine, dataDir, warn, clock };
    if ((await fs.stat(memberPath(dataDir, "salvaging"))) !== undefined) {
      const isApproved = approve({ kind: "interrupted", isRepair: false });
      return isApproved ? await finishSwitch(context) : undefined;
    }
    if (!dataDir.hasWal && options.walDir === undefined) throw noWal(dataDir.walDirectory);
    await dataDir.lockLog();
    const wal = await MemberWal.read(context).catch((error: unknown) => {
      if (!isWalDamage(error)) throw error;
      return undefined;
    });
    const stores = await openStores(options, { ...context, wal }, (each) => releases.push(each));
    return await salvage({ ...context, ...stores, approve, wal });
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
  const whole = wal && !hasLostEntries(wal, member) ? { ...member, wal } : undefined;
  // An interrupted salvage or repair may have moved the old store aside already.
  const built = whole && own === undefined && (await findMarkedStore(whole));
  if (whole && built) return finishRepair(whole, built);
  const completed: CompletedStore[] = [];
  for (const base of stores) {
    // An unproven store gives only records that no proven one has.
    const others = stores.filter((other) => other !== base).sort(provenFirst);
    const store = await completeStore(base, others);
    completed.push(store);
    if (whole === undefined || store.incomplete.length > 0 || store.unproven.length > 0) continue;
    if (base === own && store.taken.size === 0 && (await isIntact(whole, base))) {
      if (approve({ kind: "intact" })) await clearSuspicion(member);
      return undefined;
    }
    const source = await sourceOf(store, whole.wal);
    if (source !== undefined) return repairWith(whole, source, store);
  }
  if (whole?.wal.isComplete) return repairFromWal(whole);
  const best = chooseBase(completed, wal);
  if (best === undefined) throw unreadableStore(member.ownDamage!);
  const knownRevision = Math.max(
    ...completed.map(({ lastRevision }) => lastRevision),
    ...knownRevisions(member.recorded).map(({ revision }) => revision),
  );
  return acceptLoss(member, best, knownRevision);
}

/** Other members may be ahead of this one's WAL, but no store is ahead of a sole voter's. */
function hasLostEntries(wal: MemberWal, { own, stores }: Salvage): boolean {
  const witnesses = stores.filter((each) => each === own || (isSoleVoter(wal) && !each.isUnproven));
  const indexes = witnesses.map(({ position }) => position?.index ?? 0);
  return Math.max(wal.hardState.commit, ...indexes) > wal.lastIndex;
}

function provenFirst(left: Survey, right: Survey): number {
  return Number(left.isUnproven ?? false) - Number(right.isUnproven ?? false);
}

/**
 * Chooses the store that a new history begins from. The others only fill its holes, so the newest
 * data count before the fewest holes, and an index that is not proven counts for nothing.
 */
function chooseBase(
  stores: readonly CompletedStore[],
  wal: MemberWal | undefined,
): CompletedStore | undefined {
  const indexOf = ({ base }: CompletedStore) => base.position?.index ?? 0;
  const doubtOf = ({ base }: CompletedStore) => (!base.position ? 2 : base.isUnproven ? 1 : 0);
  // The entries that the store has applied, and those that the WAL can add.
  const entriesOf = (store: CompletedStore) =>
    indexOf(store) +
    (wal ? Math.max(0, wal.lastIndex - Math.max(indexOf(store), wal.base.index)) : 0);
  const [best] = stores.toSorted(
    (left, right) =>
      doubtOf(left) - doubtOf(right) ||
      entriesOf(right) - entriesOf(left) ||
      left.incomplete.length - right.incomplete.length,
  );
  if (best === undefined || (wal !== undefined && indexOf(best) >= wal.base.index)) return best;
  // The WAL can't bring that store up to date. One that has lost its index may still be newer.
  const isNewer = ({ base, lastRevision }: CompletedStore) =>
    !base.position && !base.isUnproven && lastRevision > best.lastRevision;
  return stores.find(isNewer) ?? best;
}
