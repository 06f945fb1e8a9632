import type { Clock, MemberId } from "@kvorum/base";
import type { ConfChange } from "@kvorum/raft";
import { writeConfState } from "../../data-dir/stores/position.ts";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import type { Consensus } from "../consensus/consensus.ts";
import type { Peers } from "../consensus/peers.ts";
import { changeMembers } from "./change-members.ts";
import type { ConfChanges } from "./conf-changes.ts";
import { logConfChange } from "./log-conf-change.ts";

/** How long a removed member goes on. Source: etcd. */
const REMOVED_STOP_DELAY_MS = 1_000;

export interface ApplyConfChangeOptions {
  readonly id: MemberId;
  readonly cluster: Cluster;
  readonly opened: OpenedStore;
  readonly consensus: Pick<Consensus, "node" | "succession">;
  readonly changes: ConfChanges;
  readonly peers: Peers;
  readonly learnersMax: number;
  readonly clock: Clock;
  readonly logger: Logger;
  /** This member was removed: it should stop now. */
  readonly onRemoved: () => void;
}

/** Applies a committed conf change to the member list, the core, the store and the connections. */
export function applyConfChange(options: ApplyConfChangeOptions, change: ConfChange): void {
  const { id, cluster, opened, consensus, changes, peers, clock, logger, onRemoved } = options;
  const { node, succession } = consensus;
  const before = cluster.member(change.nodeId);
  const outcome = changeMembers(cluster, change, options.learnersMax);
  // The core applies a refused change as a no-op, so that all members stay in step.
  const state = node.applyConfChange(outcome.ok ? change : { ...change, nodeId: 0n });
  writeConfState((bucket, key, value) => opened.buffered.put(bucket, key, value), state);
  const after = cluster.member(change.nodeId);
  const local = { clusterId: cluster.id, memberId: id };
  logConfChange(logger, local, { change, outcome, before, after });
  changes.applied(change.id, outcome);
  peers.membersChanged(cluster.members());
  if (!outcome.ok || outcome.kind !== "remove") return;
  succession.memberRemoved(change.nodeId, state.voters);
  if (change.nodeId === id) {
    // The others learn of it from this member's last messages before it stops.
    logger.info("the member has been permanently removed from the cluster");
    clock.after(REMOVED_STOP_DELAY_MS, onRemoved);
  }
}
