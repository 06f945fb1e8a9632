import { type Clock, hexId, type MemberId, messageOf, rethrowInvariant } from "@kvorum/base";
import type { PeerClient } from "../../replication/peer/peer-client.ts";
import type { Capacity } from "../../replication/peer/peer-host.ts";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { diskLimits, spaceLimits } from "./limits.ts";

export interface PeerCapacitiesOptions {
  readonly peers: () => readonly ClusterMember[];
  /** Undefined if the peer does not respond; "untold" if it is etcd or an earlier release. */
  readonly capacityOf: (id: MemberId) => Promise<Capacity | "untold" | undefined>;
  readonly peerClient: Pick<PeerClient, "getMetrics">;
  /** Assumed for an etcd member whose own can't be read. Below 0 for none. */
  readonly quotaBytes: number;
  /** The bytes of this member's records, which the others hold too. */
  readonly heldBytes: () => number;
  /** This member's `Capacity.spareDiskBytes`. */
  readonly spareDiskBytes: () => number;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}

interface Known {
  /** A member that restarts publishes itself as a new object, so it is asked again at once. */
  asked?: ClusterMember;
  /** Infinity while a request is in flight. */
  askedAtMs: number;
  isEtcd?: boolean;
  bytes: number;
  compactsForSpace?: boolean;
  /** All members get the same writes, so this stays true longer than the two figures do. */
  fillsAsSoon?: boolean;
}

/** What the other members have said about their space. The last word of a silent one still counts. */
export class PeerCapacities {
  readonly #options: PeerCapacitiesOptions;
  readonly #known = new Map<MemberId, Known>();

  constructor(options: PeerCapacitiesOptions) {
    this.#options = options;
  }

  /** Asks again in the background where a figure is old. */
  look(): void {
    const { peers, clock, heldBytes } = this.#options;
    const { askEtcdEveryMs, askPeersEveryMs, measurableShare } = spaceLimits;
    for (const peer of peers()) {
      const known = this.#known.getOrInsert(peer.id, { bytes: Infinity, askedAtMs: -Infinity });
      const isFar = known.isEtcd && heldBytes() < measurableShare * known.bytes;
      const pauseMs = known.asked !== peer ? 0 : isFar ? askEtcdEveryMs : askPeersEveryMs;
      if (clock.nowMs() >= known.askedAtMs + pauseMs) void this.#ask(peer, known);
    }
  }

  /** The smallest capacity that is known, so that a member also compacts for the others. */
  leastBytes(): number {
    return Math.min(...this.#all().map((known) => known?.bytes ?? Infinity));
  }

  /** Whether every other member has said that it has the mode `space`. */
  allCompactForSpace(): boolean {
    return this.#all().every((known) => known?.compactsForSpace);
  }

  /** Whether a member's disk fills before this member's, or shortly after. */
  fillsAsSoon(id: MemberId): boolean {
    return this.#known.get(id)?.fillsAsSoon === true;
  }

  #all(): (Known | undefined)[] {
    return this.#options.peers().map(({ id }) => this.#known.get(id));
  }

  async #ask(peer: ClusterMember, known: Known): Promise<void> {
    const { capacityOf, clock, spareDiskBytes } = this.#options;
    known.asked = peer;
    known.askedAtMs = Infinity;
    const told = await capacityOf(peer.id);
    if (told !== undefined) {
      const isEtcd = told === "untold";
      known.isEtcd = isEtcd;
      known.compactsForSpace = !isEtcd && told.compactsForSpace;
      known.fillsAsSoon =
        !isEtcd && told.spareDiskBytes < Math.max(0, spareDiskBytes()) + diskLimits.peerLeadBytes;
      known.bytes = isEtcd ? await this.#capacityOfEtcd(peer) : told.bytes;
    }
    known.askedAtMs = clock.nowMs();
  }

  /**
   * The metrics show etcd's quota and size in every release and without a login, unlike its status.
   * Only the part of its quota that is still free is estimated, so the error shrinks as it fills.
   */
  async #capacityOfEtcd({ id, clientUrls }: ClusterMember): Promise<number> {
    const { peerClient, logger, signal, heldBytes, quotaBytes: ownQuotaBytes } = this.#options;
    const { etcdOverheadFactor, overheadFactorMax } = spaceLimits;
    for (const url of clientUrls) {
      try {
        const text = await peerClient.getMetrics({ url, timeoutMs: METRICS_TIMEOUT_MS, signal });
        const gauge = (name: string) => Number(new RegExp(`^${name} (\\S+)$`, "m").exec(text)?.[1]);
        const quotaBytes = gauge("etcd_server_quota_backend_bytes");
        // A URL such as localhost may lead to another member.
        if (!quotaBytes || !text.includes(`etcd_server_id{server_id="${hexId(id)}"}`)) continue;
        if (quotaBytes < 0) return Infinity;
        const usedBytes = gauge("etcd_mvcc_db_total_size_in_use_in_bytes");
        if (!usedBytes) return quotaBytes / etcdOverheadFactor;
        const bytes = heldBytes() + (quotaBytes - usedBytes) / etcdOverheadFactor;
        return Math.max(bytes, quotaBytes / overheadFactorMax);
      } catch (error) {
        rethrowInvariant(error);
        logger.debug("failed to read a member's quota", { url, error: messageOf(error) });
      }
    }
    return ownQuotaBytes < 0 ? Infinity : ownQuotaBytes / etcdOverheadFactor;
  }
}

const METRICS_TIMEOUT_MS = 5_000;
