import type { Clock, FileSystem } from "@kvorum/base";
import { recordHistory } from "../../boot/open-history.ts";
import type { MemberParts } from "../../boot/open-member.ts";
import { SEGMENT_BYTES } from "../../data-dir/limits.ts";
import { SnapStore, type SnapTimes } from "../../data-dir/snap-files/snap-store.ts";
import type { Consensus } from "../../replication/consensus/consensus.ts";
import { LaggingFollowers } from "../../replication/consensus/log/lagging-followers.ts";
import { LogCompactor } from "../../replication/consensus/log/log-compactor.ts";
import { SnapshotInstaller } from "../../replication/consensus/log/snapshot-installer.ts";
import type { Peers } from "../../replication/consensus/peers.ts";
import type { Metrics } from "../../shared/observe/metrics.ts";
import type { ApplyLoop } from "../../state-machine/apply/apply-loop.ts";
import { installContext } from "../../state-machine/store/install-snapshot.ts";
import type { ReceivedStores } from "../../state-machine/store/received-stores.ts";

export interface SnapshotsWiring {
  readonly parts: MemberParts;
  readonly consensus: Consensus;
  readonly applyLoop: ApplyLoop;
  readonly peers: Peers;
  readonly received: ReceivedStores;
}

/** Both uses of snapshots: compacting the log, and installing the leader's snapshot. */
export interface SnapshotParts {
  readonly compactor: LogCompactor;
  readonly installer: SnapshotInstaller;
}

/** Creates both parts. The compactor starts its purge timer. */
export function wireSnapshots(wiring: SnapshotsWiring): SnapshotParts {
  const { parts, consensus, applyLoop, peers, received } = wiring;
  const { options, disk, opened, opening, cluster, position } = parts;
  const { logger, walSegmentBytes = SEGMENT_BYTES } = options;
  const { log, dataDir, backend } = disk;
  const lagging = new LaggingFollowers({
    member: options,
    status: () => consensus.node.status(),
    isConnected: (id) => peers.connectedSinceMs(id) !== undefined,
    logBytesAfter: (index) =>
      (1 + log.wal.segmentsBetween(index, Number.POSITIVE_INFINITY)) * walSegmentBytes,
    storeBytes: () =>
      Math.max(opened.buffered.sizes.heldBytes, opened.buffered.stat().sizeInUseBytes),
  });
  const compactor = new LogCompactor(
    {
      member: options,
      node: consensus.node,
      wal: log.wal,
      snaps: timedSnapStore(options, dataDir.snapDirectory),
      isPersistent: backend.capabilities.persistent,
      forcedIndex: parts.forcedIndex,
      isLogNeeded: () => peers.needsLog(),
      spareFollowers: (wanted) => lagging.spare(wanted),
      storeSegments: () => Math.ceil(opened.buffered.sizes.heldBytes / walSegmentBytes),
      proposedBytes: () => consensus.proposer.keptBytes,
      flush: () => opened.buffered.flush(),
      applied: () => position.current,
      confState: () => consensus.node.status().confState,
      membership: () => ({
        members: cluster.members(),
        removed: cluster.removed(),
        clusterVersion: cluster.version === "" ? undefined : cluster.version,
      }),
    },
    log.compacted.index,
  );
  const installer = new SnapshotInstaller({
    context: installContext(options, dataDir),
    received,
    opened,
    opening,
    cluster,
    clock: options.clock,
    logger,
    applyLoop,
    compactor,
    // A new member knows no other yet, and without streams it can't keep up with a busy leader.
    onBegin: (members) => peers.connect(members),
    onPosition: (taken, history) => {
      position.current = taken;
      parts.history.replace(taken, history);
    },
    onContent: () => recordHistory(parts),
    onMembers: () => peers.membersChanged(cluster.members()),
  });
  return { compactor, installer };
}

/** A member's .snap files, with their write times recorded in histograms. */
function timedSnapStore(
  {
    fs,
    clock,
    metrics,
  }: { readonly fs: FileSystem; readonly clock: Clock; readonly metrics: Metrics },
  directory: string,
): SnapStore {
  const { snapshotMarshal, snapshotSync, snapshotSave } = metrics.histograms;
  const saved = ({ encodeMs, syncMs }: SnapTimes) => {
    snapshotMarshal.observe(encodeMs / 1000);
    snapshotSync.observe(syncMs / 1000);
    snapshotSave.observe((encodeMs + syncMs) / 1000);
  };
  return new SnapStore({ fs, directory, timing: { clock, saved } });
}
