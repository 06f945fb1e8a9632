import { ApiError } from "@kvorum/api";
import { isPeerUrl, pause } from "@kvorum/base";
import { hasPublished } from "../../shared/cluster/cluster-member.ts";
import { DEFAULT_PEER_URL } from "../../shared/config/settle-urls.ts";
import type { ReplicationOptions } from "../replication-options.ts";
import { callerFor } from "./conf-changes.ts";
import type { JoinParts } from "./join/finish-join.ts";
import { joinTiming } from "./join/waiting.ts";

interface Parts extends JoinParts {
  readonly member: ReplicationOptions & { readonly forceNewCluster?: boolean };
}

/**
 * Records the peer URLs that a sole member advertises, if its recorded ones are stale. Nobody has
 * needed them so far, but a second member could not reach it, and the two would have no quorum.
 * Call it before the member publishes.
 */
export async function correctPeerUrls(parts: Parts): Promise<void> {
  const { member, consensus, membership, signal } = parts;
  const { clock, phase, advertisePeerUrls } = member;
  phase.enter("checkingUrls");
  // A forced member is sole only once it has applied its WAL.
  while (member.forceNewCluster || isStale(parts)) {
    signal.throwIfAborted();
    try {
      await consensus.reads.catchUp();
      if (!isStale(parts)) return;
      const caller = callerFor(clock, consensus.requestTimeoutMs);
      await membership.update(consensus.node.id, advertisePeerUrls, caller);
      member.logger.info("corrected this member's peer URLs", { "peer-urls": advertisePeerUrls });
      return;
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      phase.enter("checkingUrls", error.message);
    }
    await pause(clock, joinTiming.retryMs, signal);
  }
}

/**
 * At an ordinary restart the recorded URLs count, as in etcd: the flag may be left out, or be older
 * than a `member update`. A restored or salvaged member has not published yet.
 */
function isStale({ member, cluster, consensus }: Parts): boolean {
  const { advertisePeerUrls, arePeerUrlsGiven, forceNewCluster, joinUrls } = member;
  const [self, ...others] = cluster.members();
  if (self?.id !== consensus.node.id || others.length > 0) return false;
  const recorded = self.peerUrls.toSorted().join();
  if (recorded === advertisePeerUrls.toSorted().join()) return false;
  if (advertisePeerUrls.some((url) => !isPeerUrl(url) || hasNoPort(url))) return false;
  if (recorded === DEFAULT_PEER_URL || hasNoPort(recorded) || joinUrls !== undefined) return true;
  return arePeerUrlsGiven === true && (forceNewCluster === true || !hasPublished(self));
}

/** An embedded member advertises port 0 by default, at which nobody can reach it. */
function hasNoPort(url: string): boolean {
  return url.endsWith(":0");
}
