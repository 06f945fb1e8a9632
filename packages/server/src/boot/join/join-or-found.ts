// The first start of a member with --join or with a backup (ARCHITECTURE.md): finds the cluster and
// joins it, or founds one, which is empty or restored.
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
import type { InitialCluster } from "../../shared/config/initial-cluster.ts";
import { StartAgain } from "../../shared/start-error.ts";
import { checkNotBootstrapped } from "../check-bootstrapped.ts";
import type { MemberOptions } from "../member-options.ts";
import { ClusterSearch } from "./cluster-search.ts";
import { EmptyDirectory } from "./empty-directory.ts";
import { abandonRestore, placeRestored } from "./place-restored.ts";

/**
 * Creates the WAL of a member that has neither a WAL nor a store. It waits for as long as it can
 * neither join nor found a cluster, and logs why. The note is written before the WAL, so a member
 * that has a WAL always knows what is left to do.
 * @param members those of --initial-cluster; with --join, only this one
 * @throws StartAgain if the member was restored, or if files have appeared; Error if the cluster
 *   refuses the member; the reason of `options.signal`
 */
export async function joinOrFound(
  options: MemberOptions,
  { dataDir, members }: { readonly dataDir: DataDir; readonly members: InitialCluster },
): Promise<OpenedRaftLog> {
  const { name, joinUrls, clock, prng, logger, fs } = options;
  const peerUrls = members.get(name)!;
  const cofounderUrls = [...members].flatMap(([other, urls]) => (other === name ? [] : urls));
  const token = `${clock.wallMs()} ${prng.float()} ${prng.float()}`;
  const id = memberId(peerUrls, token);
  const self = { id, name, peerUrls, isLearner: false, clientUrls: [] };
  const cluster: NewCluster = { id: clusterId([id]), self: id, members: [self] };
  const directory = await EmptyDirectory.of(fs, dataDir);
  const backup = options.watchBackup?.(options, { dataDir, cluster });
  const search = new ClusterSearch(options, { id, dataDir, directory, backup, cofounderUrls });
  const step = await search.run();
  if (step.kind === "restore") {
    logger.info("founding a cluster from the backup", { revision: step.revision });
    await placeRestored({ fs, dataDir }, { ...step, cluster, wallMs: clock.wallMs() });
    throw new StartAgain("the member was restored from its backup");
  }
  await abandonRestore({ fs, dataDir });
  const walDir = dataDir.walDirectory;
  if (step.kind === "found") {
    await checkNotBootstrapped(options, members);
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
