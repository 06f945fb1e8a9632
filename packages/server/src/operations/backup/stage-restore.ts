import { etcdserverpb, raftinternalpb } from "@kvorum/api";
import {
  type Archive,
  endOfOpening,
  logSteps,
  type Newest,
  type OpenReplica,
  restore,
  type TakeOver,
} from "@kvorum/backup";
import { hexId, removeIfPresent, writeGathered } from "@kvorum/base";
import { stagedPath, stagedStorePath } from "../../boot/join/place-restored.ts";
import type { MemberOptions } from "../../boot/member-options.ts";
import type { DataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { GrowingFile } from "../../data-dir/snapshot/growing-file.ts";
import type { NewCluster } from "../../data-dir/snapshot/restore-options.ts";
import { foundingPuts } from "../../data-dir/snapshot/restore-snapshot.ts";
import { createAnew } from "../../data-dir/snapshot/spool-location.ts";
import { FOUNDING_TERM } from "../../data-dir/wal/records.ts";
import { OfflineStore } from "../offline/offline-store.ts";
import { signerOf } from "./member-source.ts";
import { restorePut } from "./restore-record.ts";

export interface Staging
  extends Pick<MemberOptions, "fs" | "clock" | "engine" | "logger" | "name" | "advertisePeerUrls"> {
  readonly archive: Archive;
  readonly dataDir: DataDirPaths;
  readonly cluster: NewCluster;
  readonly signal: AbortSignal;
}

/**
 * Restores the end of a timeline as the first state of a new cluster, durably, at `stagedPath`.
 * It replaces a state that was staged before, and takes the disk space of one store.
 * @returns what `takeOver` needs
 * @throws BackupError; errors of the target, the engine and the disk; the signal's reason
 */
export async function stageRestore(staging: Staging, newest: Newest): Promise<TakeOver> {
  const { fs, clock, engine, logger, archive, dataDir, cluster, signal } = staging;
  const { persistent } = engine.capabilities;
  const path = stagedPath(dataDir);
  const directory = persistent ? stagedStorePath(dataDir) : `${path}-store`;
  await removeIfPresent(fs, path, { recursive: true });
  const openReplica: OpenReplica<OfflineStore> = (manifest, content) =>
    OfflineStore.open(
      { engine, fs, clock, directory, hasCheckpoint: persistent },
      manifest,
      content,
    );
  const { replica, timeMs: stateTimeMs = null } = await restore({
    archive: archive.withSignal(signal),
    openReplica,
    point: { kind: "newest" },
    timeline: newest.timeline,
    onProgress: logSteps(clock, (message, fields) => logger.info(message, fields)),
    onWarning: (warning) => logger.warn("the backup has a flaw", { warning }),
  });
  let keepsFiles = false;
  try {
    const { revision, authRevision, lastJump: jump } = replica;
    const restored = { revision, stateTimeMs, timeMs: Math.round(clock.wallMs()) };
    const opening = openingOf(replica, cluster);
    const end = endOfOpening({ newest, opening });
    const puts = [
      ...foundingPuts(cluster, undefined),
      restorePut({ ...restored, end }, cluster.id),
    ];
    await replica.beginCluster({ index: end.index, term: FOUNDING_TERM }, puts);
    if (!persistent) await writeSnapshot(staging, replica);
    keepsFiles = persistent;
    const own = { id: hexId(cluster.id), signer: signerOf(staging) };
    return { ...own, newest, restore: restored, authRevision, jump, opening };
  } finally {
    await replica.close({ keepsFiles });
  }
}

/**
 * What `beginCluster` does to the state, as entries for a later replay: the former members' alarms
 * end. The last entry changes nothing, and has the new member's random id.
 */
function openingOf({ alarms }: OfflineStore, { self }: NewCluster): Uint8Array[] {
  const { InternalRaftRequest } = raftinternalpb;
  const action = etcdserverpb.AlarmRequest_AlarmAction.DEACTIVATE;
  return [
    ...alarms.map((alarm) => ({ alarm: { ...alarm, action } })),
    { clusterMemberAttrSet: { memberID: self } },
  ].map((request) => InternalRaftRequest.encode(InternalRaftRequest.fromPartial(request)).finish());
}

async function writeSnapshot({ fs, dataDir, signal }: Staging, store: OfflineStore): Promise<void> {
  const file = new GrowingFile(await createAnew(fs, stagedPath(dataDir)));
  try {
    const { chunks } = await store.snapshot();
    await writeGathered(file, untilAborted(chunks, signal)).finally(() => chunks.return());
    await file.sync();
  } finally {
    await file.close();
  }
}

async function* untilAborted(chunks: AsyncIterable<Buffer>, signal: AbortSignal) {
  for await (const chunk of chunks) {
    signal.throwIfAborted();
    yield chunk;
  }
}
