import type { Backend, View } from "@kvorum/backends";
import { latin1ToBytes, rethrowInvariant, utf8 } from "@kvorum/base";
import type { RecordStore } from "../buffer/record-store.js";
import { isLoss } from "../error.js";
import type { TreeIndex } from "../key-index/tree-index.js";
import { KeysByLease } from "../lease/keys-by-lease.js";
import type { LeaseAttachments } from "../lease/lease-attachments.js";
import { limits } from "../limits.js";
import { RecordSizes } from "../record/record-sizes.js";
import { decodeMetaRevision, encodeRevisionKey } from "../record/revision-key.js";
import type { RevisionGap, StrayRecord } from "../types.js";
import { type CheckpointLocation, removeCheckpoint } from "./checkpoint/checkpoint-location.js";
import type { CurrentCheckpoint } from "./checkpoint/checkpointer.js";
import { fits } from "./checkpoint/fits.js";
import { type LoadedCheckpoint, loadCheckpoint } from "./checkpoint/load-checkpoint.js";
import { Restorer } from "./restorer.js";

export const SCHEDULED_COMPACT_KEY = utf8("scheduledCompactRev");
export const FINISHED_COMPACT_KEY = utf8("finishedCompactRev");

const LOST_LEASE =
  "a key names a lease that doesn't exist, so no checkpoint of the index is written and a large " +
  "store starts slowly; write or delete the key, then restart";

export interface RestoreOptions {
  readonly records: RecordStore;
  readonly leases: LeaseAttachments;
  readonly checkpoints?: CheckpointLocation | undefined;
  readonly log?: ((message: string, fields: Readonly<Record<string, unknown>>) => void) | undefined;
  /** Told of revisions that were neither compacted nor found: the engine has lost their records. */
  readonly onGap?: ((gap: RevisionGap) => void) | undefined;
  /** Aborts the reading of records, which may take minutes in a large store. */
  readonly signal?: AbortSignal | undefined;
}

export interface RestoredStore {
  readonly index: TreeIndex;
  readonly strays: readonly StrayRecord[];
  readonly hasLostLeases: boolean;
  readonly currentRevision: number;
  /** -1 when never compacted. */
  readonly compactRevision: number;
  /** A compaction that was scheduled and not finished; -1 when there is none. */
  readonly resumeCompactionAt: number;
  /**
   * The checkpoint that the index was loaded from, apart from later records; undefined if all
   * records were read.
   */
  readonly checkpoint: CurrentCheckpoint | undefined;
}

/** The compactions that the engine knows of; -1 for none. */
interface Compactions {
  readonly scheduled: number;
  readonly finished: number;
}

/**
 * Rebuilds the treeIndex from the records of bucket "key", in revision order, and attaches each key
 * to the lease that its newest record names, when that lease exists. Source: etcd's store.restore.
 * With a checkpoint only the records behind it and its delta are read.
 */
export async function restoreStore(options: RestoreOptions): Promise<RestoredStore> {
  const { records, leases } = options;
  const finished = decodeMetaRevision(records.get("meta", FINISHED_COMPACT_KEY));
  const scheduled = decodeMetaRevision(records.get("meta", SCHEDULED_COMPACT_KEY));
  let read: ReadIndex;
  const view = await records.view();
  try {
    read = (await resume(options, view, { scheduled, finished })) ?? (await scanAll(options, view));
  } finally {
    await view.close();
  }
  const { index, restorer, checkpoint } = read;
  const compacted = Math.max(scheduled, finished);
  const gap = restorer.lastGap;
  if (gap !== undefined && gap.last > compacted)
    options.onGap?.({ first: Math.max(gap.first, compacted + 1), last: gap.last });
  const leased = new KeysByLease(index, (lease) => leases.has(lease));
  leases.attachAll(leased);
  const { keyOfLostLease } = leased;
  if (keyOfLostLease !== undefined && options.checkpoints !== undefined)
    options.log?.(LOST_LEASE, { key: latin1ToBytes(keyOfLostLease).toString() });
  return {
    index,
    strays: restorer.strays,
    hasLostLeases: keyOfLostLease !== undefined,
    currentRevision: Math.max(restorer.lastMain, finished, scheduled, 1),
    compactRevision: finished,
    resumeCompactionAt: scheduled > finished ? scheduled : -1,
    checkpoint,
  };
}

/**
 * The records that a stopped store must hold according to its checkpoint, for `checkedView`.
 * @returns undefined if it has no usable checkpoint
 * @throws MvccError "LOST"
 */
export async function checkpointedSizes(
  backend: Backend,
  options: Pick<RestoreOptions, "checkpoints" | "signal">,
): Promise<RecordSizes | undefined> {
  const finished = decodeMetaRevision(backend.get("meta", FINISHED_COMPACT_KEY));
  const scheduled = decodeMetaRevision(backend.get("meta", SCHEDULED_COMPACT_KEY));
  const records: ResumeOptions["records"] = {
    sizes: new RecordSizes(),
    engineRecord: (main, sub) => backend.get("key", encodeRevisionKey(main, sub)),
  };
  const view = await backend.view();
  try {
    const resumed = await resume({ ...options, records }, view, { scheduled, finished });
    return resumed && records.sizes;
  } finally {
    await view.close();
  }
}

interface ResumeOptions extends Pick<RestoreOptions, "checkpoints" | "log" | "signal"> {
  readonly records: Pick<RecordStore, "sizes" | "engineRecord">;
}

interface ReadIndex {
  readonly index: TreeIndex;
  readonly restorer: Restorer;
  readonly checkpoint?: CurrentCheckpoint;
}

async function scanAll({ records, signal }: RestoreOptions, view: View): Promise<ReadIndex> {
  const restorer = new Restorer(records.sizes);
  return { index: await restorer.scan(view, signal), restorer };
}

/**
 * Resumes from the checkpoint. Returns undefined if it is missing or unusable, and removes an
 * unusable one.
 */
async function resume(
  { records, checkpoints, log, signal }: ResumeOptions,
  view: View,
  compactions: Compactions,
): Promise<ReadIndex | undefined> {
  if (checkpoints === undefined) return undefined;
  const { sizes } = records;
  let problem: unknown;
  try {
    const loaded = await loadCheckpoint(checkpoints, compactions.scheduled, sizes);
    if (loaded === undefined) return undefined;
    if (typeof loaded !== "string") {
      const resumed = await scanRest({ records, signal }, view, loaded, compactions);
      if (resumed !== undefined) return resumed;
    }
    problem = typeof loaded === "string" ? loaded : "it belongs to another store";
  } catch (error) {
    rethrowInvariant(error);
    signal?.throwIfAborted();
    if (isLoss(error)) throw error;
    // If the engine is at fault, the full scan hits the error again and reports it.
    problem = error;
  }
  log?.("can't use the checkpoint of the index, so the whole store is read", {
    path: checkpoints.path,
    reason: String(problem),
  });
  // A checkpoint that could not be read may still be intact, so it is kept.
  if (typeof problem === "string") await removeCheckpoint(checkpoints);
  sizes.clear();
  return undefined;
}

/** @returns undefined when the engine doesn't hold what the checkpoint says */
async function scanRest(
  { records, signal }: ResumeOptions,
  view: View,
  loaded: LoadedCheckpoint,
  { scheduled, finished }: Compactions,
): Promise<ReadIndex | undefined> {
  const { sizes } = records;
  const { header, sizeBytes, tombstonesEnd } = loaded;
  const { position, revision } = loaded.delta;
  const put = sizes.totalPut;
  const restorer = new Restorer(sizes, loaded, finished);
  const deltaEnd = { position, revision, put: sizes.totalPut };
  const checkpoint = { header, sizeBytes, tombstonesEnd, put, deltaEnd };
  const index = await restorer.scan(view, signal);
  const isOlder =
    revision > scheduled && !restorer.hasNewestKnown && restorer.lastMain === revision;
  if (isOlder) return undefined;
  if (Math.max(restorer.lastMain, scheduled) < loaded.engineRevision) return undefined;
  // The checkpoint still holds revisions that were compacted after it was written.
  const dead = { count: 0, add: (main: number, sub: number) => sizes.remove(main, sub) };
  const unitsMax = limits.indexCompactionUnits;
  for (const _ of index.compact({ at: finished, unitsMax, dead }));
  if (scheduled > finished) sizes.maybeDeletedUpTo = scheduled;
  // A key changed since the checkpoint now matches any engine. So the keys are also checked at the
  // checkpoint's revisions, unless those are compacted.
  const moments = [header.revision, revision, Number.MAX_SAFE_INTEGER];
  const uncompacted = moments.filter((at) => at >= scheduled);
  const isOwn = fits(records, index, loaded.someKeys, uncompacted);
  return isOwn ? { index, restorer, checkpoint } : undefined;
}
