// A salvage without a loss works like a repair: the member keeps its WAL, and stays in its cluster.

import { removeIfPresent } from "@kvorum/base";
import { checkStore, INDEX_ENDING } from "@kvorum/mvcc";
import { checkpointPath } from "../../data-dir/data-dir-paths.ts";
import { readCorruptionNote, removeCorruptionNote } from "../../data-dir/stores/corruption-note.ts";
import { secureLog } from "../../data-dir/wal/secure-log.ts";
import { readStoreHead } from "../../replication/consensus/log/complete-snapshot.ts";
import { isCorruption } from "../../state-machine/store/is-corruption.ts";
import type { MemberWal } from "../repair/member-wal.ts";
import { type Placement, placeStore } from "../repair/placement.ts";
import { RepairError } from "../repair/repair-error.ts";
import { beginRepair, buildNewStore, switchStore } from "../repair/replace-store.ts";
import { ownWal } from "../repair/sources/local-sources.ts";
import type { NewStore, RepairSource } from "../repair/sources/source.ts";
import type { CompletedStore } from "./complete-store.ts";
import { storeFrom, viewOf } from "./content.ts";
import { SALVAGE_REASON, type Salvage } from "./salvage.ts";
import type { Survey } from "./survey.ts";

/** Its WAL has lost no entry. */
type Member = Salvage & { readonly wal: MemberWal };

/**
 * Whether a store with all its records needs no repair: it opens, passes its check, and fits the
 * WAL.
 */
export async function isIntact(member: Member, { position }: Survey): Promise<boolean> {
  const { engine, dataDir, warn, wal } = member;
  if (position === undefined || wal.termAt(position.index) !== position.term) return false;
  try {
    const backend = await engine.open({ directory: dataDir.engineDirectory, warn });
    try {
      wal.refuseOtherHistory(backend);
      const view = await backend.view();
      await checkStore(view).finally(() => view.close());
      return true;
    } finally {
      await backend.close();
    }
  } catch (error) {
    if (isCorruption(error)) return false;
    throw error;
  }
}

/**
 * Removes the index checkpoint and the corruption note. Either could make a start refuse an intact
 * store.
 */
export async function clearSuspicion({ fs, dataDir }: Salvage): Promise<void> {
  const checkpoint = checkpointPath(dataDir.engineDirectory) + INDEX_ENDING;
  await removeIfPresent(fs, checkpoint);
  await removeCorruptionNote({ fs, dataDir });
  await fs.syncDirectory(dataDir.memberDirectory);
}

/**
 * Makes a completed store the source of a repair.
 * @returns undefined if the WAL can't continue it
 */
export async function sourceOf(
  store: CompletedStore,
  wal: MemberWal,
): Promise<RepairSource | undefined> {
  const head = await readStoreHead(viewOf(store));
  let placement: Placement;
  try {
    placement = placeStore(wal, head);
  } catch (error) {
    if (error instanceof RepairError) return undefined;
    throw error;
  }
  const name = "a salvage";
  return {
    name,
    fetch: (context) =>
      buildNewStore(context, { head, placement, source: name }, (directory) =>
        storeFrom(viewOf(store), { ...context, directory }),
      ),
  };
}

/**
 * Repairs the member if that is approved.
 * @returns where the old store is kept
 */
export async function repairWith(
  member: Member,
  source: RepairSource,
  { base, taken }: CompletedStore,
): Promise<string | undefined> {
  const replacement = base === member.own ? undefined : base.name;
  return member.approve({ kind: "repair", replacement, taken })
    ? repair(member, source)
    : undefined;
}

/** As `repairWith`, for a WAL that has all entries. */
export async function repairFromWal(member: Member): Promise<string | undefined> {
  const report = { kind: "repair", replacement: ownWal.name, taken: new Map() } as const;
  return member.approve(report) ? repair(member, ownWal) : undefined;
}

/** Switches to the store that an interrupted salvage or repair has built, if that is approved. */
export async function finishRepair(member: Member, built: NewStore): Promise<string | undefined> {
  const isApproved = member.approve({ kind: "interrupted", isRepair: true });
  return isApproved ? repair(member, { fetch: async () => built }) : undefined;
}

async function repair(
  member: Member,
  source: Pick<RepairSource, "fetch">,
): Promise<string | undefined> {
  await secureLog(member.fs, member.dataDir.walDirectory);
  const reason = (await readCorruptionNote(member))?.error ?? SALVAGE_REASON;
  const evidence = await beginRepair(member, { error: reason, timeMs: member.clock.wallMs() });
  const context = { ...member, evidence, signal: undefined, onProgress() {} };
  return switchStore(context, await source.fetch(context), { reason });
}
