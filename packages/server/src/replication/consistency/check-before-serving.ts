import { type ClusterId, type MemberId, waiterOf } from "@kvorum/base";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import { requestTimeoutMsOf } from "../../shared/timing.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import type { ReplicationOptions } from "../replication-options.ts";
import { checkInitially } from "./initial-check.ts";
import { askPeerHashes } from "./peer-hashes.ts";

/**
 * Runs etcd's InitialCorruptCheck, if that feature is on and the member has been started before.
 * @throws Error if another member has different data
 */
export async function checkBeforeServing(
  options: ReplicationOptions,
  { disk, opened, cluster }: Opened,
): Promise<void> {
  if (options.corruptionChecks?.initial !== true || !disk.dataDir.hasWal) return;
  const { logger, peerClient, signal } = options;
  const { memberId: id, clusterId } = disk.log;
  const timeoutMs = requestTimeoutMsOf(options);
  const members = () => cluster.members();
  const { currentRevision, compactRevision } = opened.store.stat();
  const caller = waiterOf(signal);
  const askPeers = askPeerHashes({ id, clusterId, members, peerClient, timeoutMs, logger });
  await checkInitially({
    id,
    revision: currentRevision,
    compactRevision,
    timeoutMs,
    logger,
    hashKv: (revision) => opened.store.hashKv(revision, caller),
    askPeers: (revision) => askPeers(revision, { signal }),
  });
}

interface Opened {
  readonly disk: {
    readonly dataDir: { readonly hasWal: boolean };
    readonly log: { readonly memberId: MemberId; readonly clusterId: ClusterId };
  };
  readonly opened: OpenedStore;
  readonly cluster: Cluster;
}
