import type { DataDir } from "../data-dir/data-dir.ts";
import {
  createJoiningRaftLog,
  createRaftLog,
  type OpenedRaftLog,
} from "../replication/consensus/log/open-raft-log.ts";
import type { ClusterMember } from "../shared/cluster/cluster-member.ts";
import type { InitialCluster } from "../shared/config/initial-cluster.ts";
import { checkNotBootstrapped } from "./check-bootstrapped.ts";
import { findExistingCluster } from "./existing-cluster.ts";
import { joinOrFound } from "./join/join-or-found.ts";
import { abandonRestore } from "./join/place-restored.ts";
import type { MemberOptions } from "./member-options.ts";

export interface BegunLog {
  readonly log: OpenedRaftLog;
  /**
   * The members of a cluster that is joined by --initial-cluster; empty on every later start.
   * Without streams to them, a leader's heartbeats crowd out the append that leads to the snapshot.
   */
  readonly remotes: readonly ClusterMember[];
}

const RESTORE_NEEDS_JOIN =
  "--restore-from-backup restores one member, which the others then join, but --initial-cluster " +
  "founds a cluster of several. Give all members --join in its place, or remove the flag";

/**
 * A new member founds a cluster with the others it is told of, or joins one that runs.
 * @throws StartAgain as `joinOrFound` does
 */
export async function beginLog(options: MemberOptions, dataDir: DataDir): Promise<BegunLog> {
  const { fs, joinUrls, watchBackup, restoresFromBackup } = options;
  // The disk may have no space for a second restore beside one that was cut off.
  await abandonRestore({ fs, dataDir });
  const search = async (members: InitialCluster) => {
    const log = await joinOrFound(options, { dataDir, members });
    return { log, remotes: [] };
  };
  if (joinUrls) return search(new Map([[options.name, options.advertisePeerUrls]]));
  const isNew = options.initialClusterState === "new";
  const members = isNew || restoresFromBackup ? await options.initialCluster() : undefined;
  if (watchBackup && members?.size === 1) return search(members);
  if (isNew && restoresFromBackup) throw new Error(RESTORE_NEEDS_JOIN);
  const walDir = dataDir.walDirectory;
  if (isNew && members) {
    if (watchBackup) return search(members);
    await checkNotBootstrapped(options, members);
    return { log: await createRaftLog(options, { walDir, members }), remotes: [] };
  }
  const existing = await findExistingCluster(options);
  return { log: await createJoiningRaftLog(options, walDir, existing), remotes: existing.others };
}
