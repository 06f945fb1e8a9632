import type { RawNode } from "@kvorum/raft";
import type { MemberParts } from "../../boot/open-member.ts";
import { EntryReader } from "../../data-dir/wal/entry-reader.ts";
import { ApplyBacklog } from "../../replication/consensus/log/apply-backlog.ts";
import { UnloadedEntries } from "../../replication/consensus/log/unloaded-entries.ts";
import {
  confStateOf,
  openRaftNode,
  snapshotAt,
} from "../../replication/consensus/open-raft-node.ts";
import type { PendingJump } from "./pending-jump.ts";

export interface RaftParts {
  readonly node: RawNode;
  readonly backlog: ApplyBacklog;
}

/**
 * Creates the Raft core and the readers for entries that it no longer holds in memory.
 * @param wake schedules the Ready loop
 */
export function wireRaftNode(parts: MemberParts, jump: PendingJump, wake: () => void): RaftParts {
  const { options, disk, cluster, position } = parts;
  const confState =
    disk.position.index > 0
      ? confStateOf(cluster.members())
      : (disk.log.confState ?? confStateOf([]));
  const node: RawNode = openRaftNode({
    member: options,
    log: disk.log,
    confState,
    consistentIndex: disk.position.index,
    snapshot: () => (jump.isPending ? undefined : snapshotAt(position.current, cluster.members())),
    unloaded: (low) => unloaded.from(low),
    backlog: (low) => backlog.take(low),
  });
  const log = new EntryReader({ fs: options.fs, directory: disk.dataDir.walDirectory });
  const { clock, logger } = options;
  const unloaded = new UnloadedEntries({ node, log, wake, clock, logger });
  const backlog = new ApplyBacklog({ node, log, wake, onFault: options.onFault });
  return { node, backlog };
}
