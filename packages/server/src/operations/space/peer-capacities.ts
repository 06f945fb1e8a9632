import { type Clock, hexId, type MemberId, messageOf, rethrowInvariant } from "@kvorum/base";
import type { PeerClient } from "../../replication/peer/peer-client.ts";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { spaceLimits } from "./limits.ts";

export interface PeerCapacitiesOptions {
  readonly peers: () => readonly ClusterMember[];
  /** Undefined if the peer does not respond; "untold" if it is etcd or an earlier release. */
  readonly capacityOf: (id: MemberId) => Promise<number | "untold" | undefined>;
  readonly peerClient: Pick<PeerClient, "getMetrics">;
  /** Assumed for an etcd member whose own can't be read. Below 0 for none. */
  readonly quotaBytes: number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

/**
 * How many bytes of records the other members can hold, so that a member also compacts for those
 * that don't do so themselves. The last figure of a silent member still counts.
 */
export class PeerCapacities {
  readonly #options: PeerCapacitiesOptions;
  /** A member that restarts publishes itself as a new object, so it is asked again at once. */
  readonly #peers = new WeakMap<ClusterMember, { bytes: number; askAtMs: number }>();

  constructor(options: PeerCapacitiesOptions) {
    this.#options = options;
  }

  /** The smallest capacity that is known. Asks again in the background where a figure is old. */
  leastBytes(): number {
    let leastBytes = Infinity;
    for (const peer of this.#options.peers()) {
      const known = this.#peers.getOrInsert(peer, { bytes: Infinity, askAtMs: -Infinity });
      if (this.#options.clock.nowMs() >= known.askAtMs) void this.#ask(peer, known);
      leastBytes = Math.min(leastBytes, known.bytes);
    }
    return leastBytes;
  }

  async #ask(peer: ClusterMember, known: { bytes: number; askAtMs: number }): Promise<void> {
    const { capacityOf, clock } = this.#options;
    known.askAtMs = Infinity;
    const told = await capacityOf(peer.id);
    if (told === "untold") {
      const quotaBytes = await this.#quotaOf(peer);
      known.bytes = quotaBytes < 0 ? Infinity : quotaBytes / spaceLimits.etcdOverheadFactor;
    } else known.bytes = told ?? known.bytes;
    const { askEtcdEveryMs, askPeersEveryMs } = spaceLimits;
    known.askAtMs = clock.nowMs() + (told === "untold" ? askEtcdEveryMs : askPeersEveryMs);
  }

  /** The metrics show etcd's quota in every release and without a login, unlike its status. */
  async #quotaOf({ id, clientUrls }: ClusterMember): Promise<number> {
    const { peerClient, logger, signal, quotaBytes } = this.#options;
    for (const url of clientUrls) {
      try {
        const text = await peerClient.getMetrics({ url, timeoutMs: METRICS_TIMEOUT_MS, signal });
        const quota = Number(/^etcd_server_quota_backend_bytes (\S+)$/m.exec(text)?.[1]);
        // A URL such as localhost may lead to another member.
        if (quota && text.includes(`etcd_server_id{server_id="${hexId(id)}"}`)) return quota;
      } catch (error) {
        rethrowInvariant(error);
        logger.debug("failed to read a member's quota", { url, error: messageOf(error) });
      }
    }
    return quotaBytes;
  }
}

const METRICS_TIMEOUT_MS = 5_000;
