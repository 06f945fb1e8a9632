// A snapshot file, of Kvorum or of etcd, as the source of a repair.
import { batchBytes, type View } from "@kvorum/backends";
import { readBoltFile, verifySnapshotFile } from "@kvorum/backends/boltfile";
import type { File } from "@kvorum/base";
import { DiskReserve } from "../../../data-dir/snapshot/disk-reserve.ts";
import { type Fill, fillStore, withCheckpoint } from "../../../data-dir/snapshot/fill-store.ts";
import { importBolt } from "../../../data-dir/snapshot/import-bolt.ts";
import { openSnapshot } from "../../../data-dir/snapshot/open-snapshot.ts";
import { readStoreHead } from "../../../replication/consensus/log/complete-snapshot.ts";
import { type Beginning, findBeginning } from "../find-beginning.ts";
import { isSameHistory, otherHistory, placeStore, type StoreHead } from "../placement.ts";
import { knownRevisions, readUnproven, refuteStore } from "../refute-store.ts";
import { RepairError } from "../repair-error.ts";
import { buildNewStore } from "../replace-store.ts";
import type { NewStore, Plan, PlanContext, RepairContext, SourceContext } from "./source.ts";

export interface SnapshotSourceOptions {
  readonly path: string;
  /** Skips the check of the file's hash. A database copied from etcd's data directory has none. */
  readonly skipHashCheck: boolean;
  /**
   * Accepts the file without proof that it comes from the same Raft log as the member's WAL. A file
   * that contradicts the WAL is still refused.
   */
  readonly isForced: boolean;
}

/**
 * Checks the file's hash, and that the WAL can continue from it.
 * @throws RepairError; BackendError "FORMAT" if the file is corrupt; StorageError "INVALID" | "IO"
 */
export function planFromSnapshot(
  options: SnapshotSourceOptions,
  context: PlanContext & SourceContext,
): Promise<Plan> {
  const { path, skipHashCheck } = options;
  return withFile(context, path, async (file) => {
    await verifySnapshotFile(file, { skipHashCheck });
    const { checked, beginning, ...store } = await examine(
      options,
      context,
      await readBoltFile(file),
    );
    const source = `the snapshot ${path}`;
    return {
      index: store.head.index,
      source,
      checked,
      unchecked: "Its records were not imported.",
      build: (building) =>
        buildNewStore(building, { ...store, source }, (directory) => {
          const { engine, warn } = building;
          const fill = fillFrom(building, { path, directory, beginning });
          return fillStore(engine, { directory, warn, fill });
        }),
    };
  });
}

interface Examined
  extends Pick<NewStore, "head" | "placement" | "expected">,
    Pick<Plan, "checked"> {
  readonly beginning?: Beginning;
}

async function examine(
  { path, isForced }: SnapshotSourceOptions,
  context: PlanContext & SourceContext,
  file: Pick<View, "scan">,
): Promise<Examined> {
  const { wal } = context;
  const placed = (head: StoreHead) => ({ head, placement: placeStore(wal, head) });
  const head = await readStoreHead(file);
  if (isSameHistory(head.history, wal.history))
    return { ...placed(head), checked: "It is of the WAL's history." };
  const store = await readUnproven(file);
  const beginning = await findBeginning(context, store, wal.history.origin);
  if (beginning !== undefined) {
    const checked = "It is the snapshot that the WAL's history began with.";
    return { ...placed(await readStoreHead(beginning.view)), beginning, checked };
  }
  if (head.term === 0) {
    const what = `${path} does not say of which term it is, as no snapshot of etcd before 3.5 does`;
    throw new RepairError("UNSUITABLE", what);
  }
  const place = placed(head);
  const recorded = wal.savedHistory;
  const refutation = await refuteStore(context, { ...store, position: head }, { wal, recorded });
  if (refutation !== undefined) throw otherHistory(refutation);
  const doubt =
    head.history === undefined
      ? "the snapshot records no history, as none of etcd or Kvorum 0.3.0 does"
      : "the snapshot and the WAL have no term in common";
  if (!isForced) {
    const remedy =
      "If you are sure that it was taken of this cluster after its last restore, add --force";
    throw new RepairError("UNSUITABLE", `${doubt}. ${remedy}`);
  }
  const checked = `Its history is not proven: ${doubt}.`;
  return { ...place, expected: knownRevisions(recorded), checked };
}

function fillFrom(
  context: RepairContext,
  from: { readonly path: string; readonly directory: string; beginning: Beginning | undefined },
): Fill {
  const { fs, dataDir, signal, onProgress } = context;
  const { path, directory, beginning: { exclude = [], puts = [] } = {} } = from;
  const reserve = new DiskReserve(fs, dataDir.memberDirectory);
  return withCheckpoint({ fs, directory }, (importer, index) =>
    withFile(context, path, async (file) => {
      await importBolt({
        file,
        importer,
        exclude,
        async onBatch(bucket, batch) {
          signal?.throwIfAborted();
          await reserve.admit(batchBytes(batch));
          index.add(bucket, batch);
        },
        onProgress: ({ doneBytes, totalBytes }) => onProgress(doneBytes, totalBytes),
      });
      for (const { bucket, key, value } of puts) {
        const batch = { keys: [key], values: [value] };
        index.add(bucket, batch);
        await importer.add(bucket, batch);
      }
    }),
  );
}

async function withFile<Result>(
  { fs }: PlanContext,
  path: string,
  use: (file: File) => Promise<Result>,
): Promise<Result> {
  const file = await openSnapshot(fs, path);
  return use(file).finally(() => file.close());
}
