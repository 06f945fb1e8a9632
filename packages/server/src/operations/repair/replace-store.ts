// Replaces a member's store, and keeps its WAL. The steps are:
//
//   1. Write the corruption note.
//   2. Build the new store, apply the WAL to it, and write its mark.
//   3. Add the repair to the list of past repairs.
//   4. Write a .snap file, a snapshot record in the WAL, and the hard state.
//   5. Move the old store aside, and switch engine.json to the new store.
//   6. Remove the mark and the corruption note.
//
// The mark is a file that says that the new store is complete. After a crash before the switch, the
// next start repairs again, and reuses the marked store if there is one.
//
// Step 4 runs only for a store that is beyond the WAL. It changes the WAL just as a leader's
// snapshot would, and the next start treats the store as such a snapshot.

import { basename } from "node:path";
import type { Backend } from "@kvorum/backends";
import { cleanUpAfter } from "@kvorum/base";
import { MvccError } from "@kvorum/mvcc";
import { readStoredHistory } from "../../data-dir/history/history.ts";
import { SnapStore } from "../../data-dir/snap-files/snap-store.ts";
import {
  type CorruptionNote,
  type NoteLocation,
  readCorruptionNote,
  removeCorruptionNote,
  writeCorruptionNote,
} from "../../data-dir/stores/corruption-note.ts";
import { keepOldStore, listOldStores, oldStorePath } from "../../data-dir/stores/old-stores.ts";
import { removeStore } from "../../data-dir/stores/remove-store.ts";
import { StagedStore } from "../../data-dir/stores/staged-store.ts";
import { findLeftovers } from "../../data-dir/stores/unnamed-stores.ts";
import { Wal } from "../../data-dir/wal/wal.ts";
import { confStateOf } from "../../replication/consensus/open-raft-node.ts";
import { removeReceived } from "../../state-machine/store/install-snapshot.ts";
import { catchUp, catchUpTarget } from "./catch-up.ts";
import { readRepairs, writeRepairs } from "./past-repairs.ts";
import { provesHistory } from "./placement.ts";
import type { NewStore, RepairContext } from "./sources/source.ts";

/**
 * Makes sure that there is a corruption note. Its time identifies the repair across restarts.
 * @returns where the old store will be kept
 */
export async function beginRepair(
  location: NoteLocation,
  seen: Omit<CorruptionNote, "directory">,
): Promise<string> {
  const note = await readCorruptionNote(location);
  if (note === undefined) await writeCorruptionNote(location, seen);
  return oldStorePath(location.dataDir, note ?? seen);
}

/**
 * Builds a store that `placeStore` has accepted, applies the WAL to it, and marks it as complete.
 * To free space, it first removes unused stores, including the one that the previous repair has
 * kept. If it fails, it removes the new store.
 * @param open creates the store in a directory that doesn't exist yet
 */
export async function buildNewStore(
  context: RepairContext,
  store: Omit<NewStore, "name">,
  open: (directory: string) => Promise<Backend>,
): Promise<NewStore> {
  await removeUnusedStores(context);
  const { head, expected } = store;
  const { index, term } = catchUpTarget(context, store);
  const staged = StagedStore.for(context, "repair", index);
  const backend = await staged.build({
    index: head.index,
    open: (directory) => open(directory).catch(throwFault),
    // The history is checked again, because the donor may have been replaced since its offer.
    check: (built) => provesHistory(context.wal, readStoredHistory(built.get.bind(built))),
  });
  const built = { backend, directory: staged.directory };
  try {
    if (index === head.index) await backend.close();
    else await catchUp(context, built, { position: head, last: index, expected }).catch(throwFault);
  } catch (error) {
    // A store that has failed reports the same error again when it is closed.
    await backend.close().catch(() => {});
    throw await cleanUpAfter(error, () => staged.abandon());
  }
  await staged.markComplete();
  return { ...store, head: { ...head, index, term }, name: staged.name };
}

/**
 * Rethrows the cause of a replay's "CLOSED" error, because only that says why, such as a full disk.
 */
function throwFault(error: unknown): never {
  throw error instanceof MvccError && error.code === "CLOSED" ? (error.cause ?? error) : error;
}

export interface SwitchOptions {
  /** What was wrong with the old store. */
  readonly reason: string;
  readonly walSegmentBytes?: number | undefined;
}

/**
 * Switches the member to the new store, and moves the old one aside.
 * @returns where the old store is now; undefined if there was none
 */
export async function switchStore(
  context: RepairContext,
  store: NewStore,
  options: SwitchOptions,
): Promise<string | undefined> {
  const { clock, dataDir, evidence } = context;
  const { reason } = options;
  const earlier = (await readRepairs(context)).filter((each) => !isSameRepair(each, context));
  const repair = { timeMs: clock.wallMs(), reason, source: store.source, evidence };
  await writeRepairs(context, [...earlier, repair]);
  if (store.placement === "beyond") await recordSnapshot(context, store, options);
  const kept = await keepOldStore(context, { path: evidence, reason });
  await new StagedStore(context, store.name).commit(dataDir.storedEngine);
  await removeCorruptionNote(context);
  return kept;
}

/**
 * Whether two records are of the same repair, as when an interrupted repair is already listed. Only
 * the directories' names are compared, because the data directory may have moved since.
 */
export function isSameRepair(...pair: readonly { readonly evidence: string }[]): boolean {
  return new Set(pair.map(({ evidence }) => basename(evidence))).size === 1;
}

/**
 * Records the new store in the WAL as a snapshot. The member's vote is kept, unless the store has a
 * higher term, in which the member has not voted.
 */
async function recordSnapshot(
  { fs, dataDir, wal: { snapshots } }: RepairContext,
  { head }: NewStore,
  { walSegmentBytes }: SwitchOptions,
): Promise<void> {
  const { index, term } = head;
  const confState = confStateOf(head.members);
  await new SnapStore({ fs, directory: dataDir.snapDirectory }).save({ ...head, confState });
  const { wal, hardState } = await Wal.open({
    fs,
    directory: dataDir.walDirectory,
    snapshot: snapshots.at(-1)!,
    loading: { applied: 0, bytesMax: 0 },
    ...(walSegmentBytes !== undefined && { segmentBytes: walSegmentBytes }),
  });
  try {
    await wal.saveSnapshot({ index, term, confState });
    const promised = term > hardState.term ? { term, vote: 0n } : hardState;
    await wal.append({ ...promised, commit: index }, [], { sync: true });
  } finally {
    await wal.close();
  }
}

async function removeUnusedStores(context: RepairContext): Promise<void> {
  const { fs, dataDir, evidence } = context;
  const { engineDirectory } = dataDir;
  await removeReceived(context, engineDirectory);
  const older = (await listOldStores(context)).filter((path) => path !== evidence);
  for (const path of [...older, ...(await findLeftovers(context, [engineDirectory]))]) {
    if ((await fs.stat(path))?.isDirectory) {
      await removeStore({ fs, directory: path, skipsPauses: () => true });
    }
  }
}
