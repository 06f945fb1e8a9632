import type { Backend, View } from "@kvorum/backends";
import { CONSISTENT_INDEX_KEY, StoreDigest } from "@kvorum/backends/digest";
import { latin1ToBytes, type OnProgress, rethrowInvariant, utf8 } from "@kvorum/base";
import type { RecordStore } from "../buffer/record-store.ts";
import { compareBuckets, SMALL_BUCKETS } from "../check/digest-check.ts";
import { checkedView } from "../check/size-check.ts";
import { isLoss, lossError } from "../error.ts";
import type { TreeIndex } from "../key-index/tree-index.ts";
import { KeysByLease } from "../lease/keys-by-lease.ts";
import type { LeaseAttachments } from "../lease/lease-attachments.ts";
import { limits } from "../limits.ts";
import { RecordSizes } from "../record/record-sizes.ts";
import { decodeMetaRevision, encodeRevisionKey } from "../record/revision-key.ts";
import type { RevisionGap, StrayRecord } from "../types.ts";
import { type CheckpointLocation, removeCheckpoint } from "./checkpoint/checkpoint-location.ts";
import type { CurrentCheckpoint } from "./checkpoint/checkpointer.ts";
import { type LoadedCheckpoint, loadCheckpoint } from "./checkpoint/load-checkpoint.ts";
import { fits, matchDigest } from "./checkpoint/match-store.ts";
import { Restorer } from "./restorer.ts";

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
  /** Counts the records, if all are read. */
  readonly onProgress?: OnProgress;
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
 *
 * It compares all buckets with the store's digest. A store without one is read whole, and gets the
 * digest of what is found.
 * @throws MvccError "LOST" | "CORRUPT"; BackendError
 */
export async function restoreStore(options: RestoreOptions): Promise<RestoredStore> {
  const { records, leases } = options;
  const finished = decodeMetaRevision(records.get("meta", FINISHED_COMPACT_KEY));
  const scheduled = decodeMetaRevision(records.get("meta", SCHEDULED_COMPACT_KEY));
  let read: ReadIndex;
  const view = await records.view();
  try {
    read = await readVerified(options, view, { scheduled, finished });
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
    digest: StoreDigest.decode(backend.get("meta", CONSISTENT_INDEX_KEY)),
    engineRecord: (main, sub) => backend.get("key", encodeRevisionKey(main, sub)),
  };
  const view = await backend.view();
  try {
    const resumed = await resume({ ...options, records }, view, { scheduled, finished });
    return typeof resumed === "object" ? records.sizes : undefined;
  } finally {
    await view.close();
  }
}

interface ResumeOptions extends Pick<RestoreOptions, "checkpoints" | "log" | "signal"> {
  readonly records: Pick<RecordStore, "sizes" | "digest" | "engineRecord">;
}

interface ReadIndex {
  readonly index: TreeIndex;
  readonly restorer: Restorer;
  readonly checkpoint?: CurrentCheckpoint;
}

/** The checkpoint is a cache: where it disagrees with the digest, a scan of all records decides. */
async function readVerified(
  options: RestoreOptions,
  view: View,
  compactions: Compactions,
): Promise<ReadIndex> {
  const { records, checkpoints, signal } = options;
  const stored = records.digest;
  const found = await compareBuckets(view, stored, { buckets: SMALL_BUCKETS, signal });
  // Without a digest the checkpoint can't prove what the store holds, only that records are lost.
  const sizes = stored === undefined ? new RecordSizes() : records.sizes;
  const engineRecord = (main: number, sub: number) => records.engineRecord(main, sub);
  const resuming = { ...options, records: { sizes, digest: stored, engineRecord } };
  const resumed = await resume(resuming, view, compactions);
  const isResumed = typeof resumed === "object";
  if (isResumed && stored !== undefined) return resumed;
  const restorer = new Restorer(records.sizes);
  const whole = isResumed ? await checkedView(sizes, async () => view) : view;
  const index = await restorer.scan(whole, signal, () =>
    options.onProgress?.(records.sizes.heldCount, stored?.count("key") ?? 0),
  );
  records.sizes.addTo(found);
  const difference = stored?.differenceOf(found, "key");
  if (difference !== undefined) throw lossError(difference);
  records.digest ??= found;
  if (resumed !== undefined) await removeCheckpoint(checkpoints!);
  return { index, restorer };
}

/** @returns undefined if there is no checkpoint, or if it could not be read and may be intact */
async function resume(
  { records, checkpoints, log, signal }: ResumeOptions,
  view: View,
  compactions: Compactions,
): Promise<ReadIndex | "unusable" | undefined> {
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
    problem = typeof loaded === "string" ? loaded : "it belongs to another store or time";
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
  sizes.clear();
  return typeof problem === "string" ? "unusable" : undefined;
}

/** @returns undefined when the engine doesn't hold what the checkpoint says */
async function scanRest(
  { records, signal }: ResumeOptions,
  view: View,
  loaded: LoadedCheckpoint,
  { scheduled, finished }: Compactions,
): Promise<ReadIndex | undefined> {
  const { sizes, digest } = records;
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
  const unfinishedAt = scheduled > finished ? scheduled : -1;
  if (digest === undefined) sizes.maybeDeletedUpTo = unfinishedAt;
  else {
    // The scan has found a record that a finished compaction should have deleted.
    if (sizes.lastRemovedMain > revision) return undefined;
    if (!matchDigest(digest, { index, sizes, unfinishedAt })) return undefined;
  }
  // A key changed since the checkpoint now matches any engine. So the keys are also checked at the
  // checkpoint's revisions, unless those are compacted.
  const moments = [header.revision, revision, Number.MAX_SAFE_INTEGER];
  const uncompacted = moments.filter((at) => at >= scheduled);
  const isOwn = fits(records, index, loaded.someKeys, uncompacted);
  return isOwn ? { index, restorer, checkpoint } : undefined;
}
