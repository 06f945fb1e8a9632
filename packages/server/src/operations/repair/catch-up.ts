// Applies the WAL to a new store before it becomes the member's.
//
// The member could apply these entries after its start, but it would apply them faster than it
// compacts, and without the defragmentations that the old store had. It could then fill its disk,
// or exceed its quota and raise NOSPACE for the whole cluster.
import { type Backend, BackendError } from "@kvorum/backends";
import type { LogIndex } from "@kvorum/base";
import { historyOf } from "../../boot/open-history.ts";
import { DiskReserve } from "../../data-dir/snapshot/disk-reserve.ts";
import type { Position } from "../../data-dir/stores/position.ts";
import { EntryReader } from "../../data-dir/wal/entry-reader.ts";
import { FOUNDING_TERM } from "../../data-dir/wal/records.ts";
import { minLeaseTtlSecondsOf } from "../../shared/timing.ts";
import { Quota } from "../../state-machine/quota.ts";
import type { BuiltStore } from "../../state-machine/store/install-snapshot.ts";
import { replayLimits } from "../offline/limits.ts";
import { OfflineStore } from "../offline/offline-store.ts";
import { otherHistory } from "./placement.ts";
import { describeContradiction } from "./refute-store.ts";
import type { NewStore, RepairContext } from "./sources/source.ts";

interface Replay {
  /** Where the store is. */
  readonly position: Position;
  readonly last: LogIndex;
  readonly expected: NewStore["expected"];
}

/** The entry up to which `catchUp` can bring a store. The member applies the rest at startup. */
export function catchUpTarget(
  { wal, settings }: RepairContext,
  { head, placement }: Pick<NewStore, "head" | "placement">,
): Position {
  // A store beyond the WAL has no entries to apply. A restored store without its origin must stay
  // unchanged, because at startup the member compares it with the origin that the WAL records.
  const lacksOrigin = head.term === FOUNDING_TERM && head.history?.origin === undefined;
  if (placement === "beyond" || lacksOrigin) return head;
  // Whether a learner was added or refused depends on --max-learners. Without the member's settings
  // that is unknown, so the replay stops before such an entry.
  const undecided = settings ? undefined : wal.nextLearnerAddition(head.index);
  const index = Math.min(wal.hardState.commit, (undecided ?? Number.POSITIVE_INFINITY) - 1);
  return index > head.index ? { index, term: wal.termAt(index)! } : head;
}

/**
 * Applies the entries after `position` up to `last`, frees unused space, and closes the store.
 * @throws "NO_SPACE" before the disk is full; RepairError "UNSUITABLE" if the store misses an
 *   `expected` revision; errors of the WAL and of the engine
 */
export async function catchUp(
  context: RepairContext,
  { backend, directory }: BuiltStore,
  { position, last, expected }: Replay,
): Promise<void> {
  const { fs, engine, clock, wal, settings } = context;
  const history = historyOf(context, { backend, position, log: wal });
  const rules = settings
    ? {
        minLeaseTtlSeconds: minLeaseTtlSecondsOf(settings),
        persistsLeaseCheckpoints: settings.leaseCheckpoints?.persist ?? false,
      }
    : replayLimits.defaultRules;
  const place = { engine, fs, clock, directory, hasCheckpoint: true };
  const replaying = { logged: { history, commit: last }, learnersMax: settings?.learnersMax };
  const base = { mark: position, rules };
  const store = await OfflineStore.over({ ...place, ...replaying }, base, backend);
  try {
    const { compactRevision } = store;
    await applyEntries(context, store, { position, last, expected });
    const { sizeBytes, sizeInUseBytes } = (await store.committed()).stat();
    // Some engines can't report the space that a compaction has freed, so any compaction counts.
    const isSparse =
      store.compactRevision !== compactRevision ||
      sizeBytes - sizeInUseBytes > sizeBytes * replayLimits.unusedShareMax;
    if (isSparse) await defragment(context, backend);
  } catch (error) {
    // A store that has failed reports the same error again when it is closed.
    await store.close({ keepsFiles: true }).catch(() => {});
    throw error;
  }
  await store.close({ keepsFiles: true });
}

async function applyEntries(
  { fs, dataDir, wal, signal, onProgress }: RepairContext,
  store: OfflineStore,
  { position, last, expected = [] }: Replay,
): Promise<void> {
  const first = position.index + 1;
  const reader = new EntryReader({ fs, directory: dataDir.walDirectory });
  const reserve = new DiskReserve(fs, dataDir.memberDirectory);
  const wanted = { first, last, bytesMax: replayLimits.readBytesMax };
  let doneBytes = 0;
  for await (const entry of wal.entries(reader, wanted)) {
    signal?.throwIfAborted();
    doneBytes += entry.data.length;
    onProgress(doneBytes, Math.ceil((doneBytes * (last - first + 1)) / (entry.index - first + 1)));
    await reserve.admit(entry.data.length);
    await store.applyLogged(entry);
    const known = expected.find(({ index }) => index === entry.index);
    if (known !== undefined && known.revision !== store.revision)
      throw otherHistory(describeContradiction({ ...known, revision: store.revision }, known));
  }
}

/**
 * Defragments the new store. A lack of disk space is only a warning if the store fits its quota.
 */
async function defragment({ settings, signal, warn }: RepairContext, backend: Backend) {
  const maySkipPauses = () => true;
  try {
    await backend.defragment(() => signal?.throwIfAborted(), maySkipPauses);
  } catch (error) {
    if (!(error instanceof BackendError) || error.code !== "NO_SPACE") throw error;
    // `stat` throws if the store has failed.
    const { sizeBytes } = backend.stat();
    if (!new Quota(settings?.quotaBytes ?? 0, () => sizeBytes).allows(1)) throw error;
    warn(`the new store was not defragmented: ${error.message}`);
  }
}
