// The first start with --join (ARCHITECTURE.md): finds the cluster and joins it, or founds one.
import { hexId } from "@kvorum/base";
import type { DataDirPaths } from "../../data-dir/data-dir-paths.ts";
import { writeJoinNote } from "../../data-dir/join-note.ts";
import {
  createJoiningRaftLog,
  createRaftLog,
  type OpenedRaftLog,
} from "../../replication/consensus/log/open-raft-log.ts";
import { memberId } from "../../shared/cluster/ids.ts";
import type { MemberOptions } from "../member-options.ts";
import { ClusterSearch } from "./cluster-search.ts";

type Options = MemberOptions & { readonly joinUrls: readonly string[] };

/**
 * Creates the WAL of a member that has neither a WAL nor a store. It waits for as long as it can
 * neither join nor found a cluster, and logs why. The note is written before the WAL, so a member
 * that has a WAL always knows what is left to do.
 * @throws Error if the cluster refuses the member; the reason of `options.signal`
 */
export async function joinOrFound(options: Options, dataDir: DataDirPaths): Promise<OpenedRaftLog> {
  const { name, advertisePeerUrls, clock, prng, logger, fs } = options;
  const token = `${clock.wallMs()} ${prng.float()} ${prng.float()}`;
  const search = new ClusterSearch(options, { id: memberId(advertisePeerUrls, token), dataDir });
  const step = await search.run();
  const walDir = dataDir.walDirectory;
  if (step.kind === "found") {
    logger.info("founding a cluster, since no member of --join has data");
    await writeJoinNote({ fs, dataDir }, { founderUrls: step.founderUrls });
    const members = new Map([[name, advertisePeerUrls]]);
    return createRaftLog({ ...options, initialClusterToken: token }, { walDir, members });
  }
  const { clusterId, memberId: id, others, founderUrls } = step.admission;
  logger.info("joining a cluster", {
    "cluster-id": hexId(clusterId),
    "local-member-id": hexId(id),
  });
  await writeJoinNote({ fs, dataDir }, { staysLearner: search.staysLearner, others, founderUrls });
  return createJoiningRaftLog(options, walDir, { clusterId, self: { id } });
}
