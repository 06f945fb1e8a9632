// A snapshot file, of Kvorum or of etcd, as the source of a repair.
import { batchBytes } from "@kvorum/backends";
import { readBoltFile, verifySnapshotFile } from "@kvorum/backends/boltfile";
import type { File } from "@kvorum/base";
import { DiskReserve } from "../../../data-dir/snapshot/disk-reserve.js";
import { type Fill, fillStore, withCheckpoint } from "../../../data-dir/snapshot/fill-store.js";
import { importBolt } from "../../../data-dir/snapshot/import-bolt.js";
import { openSnapshot } from "../../../data-dir/snapshot/open-snapshot.js";
import { readStoreHead } from "../../../replication/consensus/log/complete-snapshot.js";
import { placeStore, provesHistory } from "../placement.js";
import { RepairError } from "../repair-error.js";
import { buildNewStore } from "../replace-store.js";
import type { Plan, PlanContext, RepairContext } from "./source.js";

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
  context: PlanContext,
): Promise<Plan> {
  const { path, skipHashCheck, isForced } = options;
  return withFile(context, path, async (file) => {
    await verifySnapshotFile(file, { skipHashCheck });
    const head = await readStoreHead(await readBoltFile(file));
    if (head.term === 0) {
      const what = `${path} does not say of which term it is, as no snapshot of etcd before 3.5 does`;
      throw new RepairError("UNSUITABLE", what);
    }
    const placement = placeStore(context.wal, head);
    const isProven = provesHistory(context.wal, head.history);
    const doubt =
      head.history === undefined
        ? "the snapshot records no history, as none of etcd or Kvorum 0.3.0 does"
        : "the snapshot and the WAL have no term in common";
    if (!isProven && !isForced) {
      const remedy =
        "If you are sure that it was taken of this cluster after its last restore, add --force";
      throw new RepairError("UNSUITABLE", `${doubt}. ${remedy}`);
    }
    const source = `the snapshot ${path}`;
    return {
      index: head.index,
      source,
      checked: isProven ? "It is of the WAL's history." : `Its history is not proven: ${doubt}.`,
      unchecked: "Its records were not imported.",
      build: (building) =>
        buildNewStore(building, { head, placement, source }, (directory) => {
          const { engine, warn } = building;
          return fillStore(engine, { directory, warn, fill: fillFrom(building, path, directory) });
        }),
    };
  });
}

function fillFrom(context: RepairContext, path: string, directory: string): Fill {
  const { fs, dataDir, signal, onProgress } = context;
  const reserve = new DiskReserve(fs, dataDir.memberDirectory);
  return withCheckpoint({ fs, directory }, (importer, index) =>
    withFile(context, path, async (file) => {
      await importBolt({
        file,
        importer,
        async onBatch(bucket, batch) {
          signal?.throwIfAborted();
          await reserve.admit(batchBytes(batch));
          index.add(bucket, batch);
        },
        onProgress: ({ doneBytes, totalBytes }) => onProgress(doneBytes, totalBytes),
      });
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
