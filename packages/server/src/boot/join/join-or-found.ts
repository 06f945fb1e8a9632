// The first start of a member with --join, or of a sole member with a backup (ARCHITECTURE.md):
// finds the cluster and joins it, or founds one, which is empty or restored.
import { hexId } from "@kvorum/base";
import type { DataDir } from "../../data-dir/data-dir.ts";
import { writeJoinNote } from "../../data-dir/join-note.ts";
import type { NewCluster } from "../../data-dir/snapshot/restore-options.ts";
import {
  createJoiningRaftLog,
  createRaftLog,
  type OpenedRaftLog,
} from "../../replication/consensus/log/open-raft-log.ts";
import { clusterId, memberId } from "../../shared/cluster/ids.ts";
import { StartAgain } from "../../shared/start-error.ts";
import type { MemberOptions } from "../member-options.ts";
import { ClusterSearch } from "./cluster-search.ts";
import { EmptyDirectory } from "./empty-directory.ts";
import { abandonRestore, placeRestored } from "./place-restored.ts";

/**
 * Creates the WAL of a member that has neither a WAL nor a store. It waits for as long as it can
 * neither join nor found a cluster, and logs why. The note is written before the WAL, so a member
 * that has a WAL always knows what is left to do.
 * @param peerUrls this member's
 * @throws StartAgain if the member was restored, or if files have appeared; Error if the cluster
 *   refuses the member; the reason of `options.signal`
 */
export async function joinOrFound(
  options: MemberOptions,
  { dataDir, peerUrls }: { readonly dataDir: DataDir; readonly peerUrls: readonly string[] },
): Promise<OpenedRaftLog> {
  const { name, joinUrls, clock, prng, logger, fs } = options;
  const token = `${clock.wallMs()} ${prng.float()} ${prng.float()}`;
  const id = memberId(peerUrls, token);
  const self = { id, name, peerUrls, isLearner: false, clientUrls: [] };
  const cluster: NewCluster = { id: clusterId([id]), self: id, members: [self] };
  const directory = await EmptyDirectory.of(fs, dataDir);
  const backup = options.watchBackup?.(options, { dataDir, cluster });
  const search = new ClusterSearch(options, { id, dataDir, directory, backup });
  const step = await search.run();
  if (step.kind === "restore") {
    logger.info("founding a cluster from the backup", { revision: step.revision });
    await placeRestored({ fs, dataDir }, { ...step, cluster, wallMs: clock.wallMs() });
    throw new StartAgain("the member was restored from its backup");
  }
  await abandonRestore({ fs, dataDir });
  const walDir = dataDir.walDirectory;
  if (step.kind === "found") {
    const members = new Map([[name, peerUrls]]);
    // Without --join, the ids are those that etcd would give.
    if (joinUrls === undefined) return createRaftLog(options, { walDir, members });
    logger.info("founding a cluster, since no member of --join has data");
    await writeJoinNote({ fs, dataDir }, { founderUrls: step.founderUrls });
    return createRaftLog({ ...options, initialClusterToken: token }, { walDir, members });
  }
  const { others, founderUrls, ...ids } = step.admission;
  logger.info("joining a cluster", {
    "cluster-id": hexId(ids.clusterId),
    "local-member-id": hexId(ids.memberId),
  });
  await writeJoinNote({ fs, dataDir }, { staysLearner: search.staysLearner, others, founderUrls });
  return createJoiningRaftLog(options, walDir, { ...ids, self: { id: ids.memberId } });
}
