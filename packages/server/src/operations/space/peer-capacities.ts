import { dirname } from "node:path";
import {
  type Clock,
  type FileSystem,
  hexId,
  type MemberId,
  messageOf,
  replaceFile,
  rethrowInvariant,
} from "@kvorum/base";
import type { PeerClient } from "../../replication/peer/peer-client.ts";
import type { Capacity } from "../../replication/peer/peer-host.ts";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { diskLimits, spaceLimits } from "./limits.ts";

export interface PeerCapacitiesOptions {
  readonly peers: () => readonly ClusterMember[];
  /** Undefined if the peer does not respond; "untold" if it is etcd. */
  readonly capacityOf: (id: MemberId) => Promise<Capacity | "untold" | undefined>;
  readonly peerClient: Pick<PeerClient, "getMetrics">;
  /** Assumed for an etcd member whose own can't be read. Below 0 for none. */
  readonly quotaBytes: number;
  /** The bytes of this member's records, which the others hold too. */
  readonly heldBytes: () => number;
  /** This member's `Capacity.spareDiskBytes`. */
  readonly spareDiskBytes: () => number;
  /** The file that keeps the figures across a restart. */
  readonly path: string;
  readonly fs: FileSystem;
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

/** A row of the file. JSON has null for infinity. */
type Stored = readonly [id: string, bytes: number | null, compactsForSpace: boolean];

/**
 * What the other members have said about their space. The last word of a silent one still counts,
 * also after a restart: when it returns, it must fit the store that the others have by then.
 */
export class PeerCapacities {
  readonly #options: PeerCapacitiesOptions;
  readonly #known = new Map<MemberId, Known>();
  /** What the file holds; undefined until it has been read. */
  #stored: readonly Stored[] | undefined;
  #storing: Promise<void> | undefined;

  constructor(options: PeerCapacitiesOptions) {
    this.#options = options;
  }

  /** Reads the file. One that is unreadable counts as empty, since it must not stop a start. */
  async open(): Promise<void> {
    const { fs, path, logger } = this.#options;
    let rows: Stored[] = [];
    try {
      if (await fs.stat(path)) rows = parseRows(String(await fs.readFile(path)));
    } catch (error) {
      rethrowInvariant(error);
      logger.warn("failed to read the other members' capacities", {
        path,
        error: messageOf(error),
      });
    }
    for (const [id, bytes, compactsForSpace] of rows) {
      const known = { bytes: bytes ?? Infinity, compactsForSpace, askedAtMs: -Infinity };
      this.#known.set(BigInt(`0x${id}`), known);
    }
    this.#stored = rows;
  }

  /** Call it after the abort. It resolves when the file is no longer written. */
  async close(): Promise<void> {
    await this.#storing;
  }

  /** Asks again in the background where a figure is old. */
  refresh(): void {
    if (this.#stored === undefined) return;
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
      this.#storing ??= this.#store().finally(() => (this.#storing = undefined));
    }
    known.askedAtMs = clock.nowMs();
  }

  /** What arrives during a write is stored after the next response. */
  async #store(): Promise<void> {
    const { peers, fs, path, logger, signal } = this.#options;
    const rows = peers().flatMap(({ id }): Stored[] => {
      const { bytes = Infinity, compactsForSpace } = this.#known.get(id) ?? {};
      if (compactsForSpace === undefined) return [];
      return [[hexId(id), bytes < Infinity ? Math.ceil(bytes) : null, compactsForSpace]];
    });
    const isStored = (row: Stored) => this.#stored?.some((stored) => isClose(row, stored));
    if (signal.aborted || rows.every(isStored)) return;
    // After a failure, only the next change is tried, so that a full disk does not flood the log.
    this.#stored = rows;
    try {
      await replaceFile(fs, path, Buffer.from(`${JSON.stringify(rows)}\n`));
      await fs.syncDirectory(dirname(path));
    } catch (error) {
      rethrowInvariant(error);
      logger.warn("failed to store the other members' capacities", {
        path,
        error: messageOf(error),
      });
    }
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

function isClose([id, bytes, compactsForSpace]: Stored, other: Stored): boolean {
  const changeBytes = Math.abs((bytes ?? 0) - (other[1] ?? 0));
  const isSmall = changeBytes <= spaceLimits.storedChangeMin * (bytes ?? 0);
  return id === other[0] && compactsForSpace === other[2] && isSmall;
}

function parseRows(text: string): Stored[] {
  const rows: unknown = JSON.parse(text);
  if (Array.isArray(rows) && rows.every(isRow)) return rows;
  throw new Error("it is no list of capacities");
}

function isRow(row: unknown): row is Stored {
  const [id, bytes, compactsForSpace]: unknown[] = Array.isArray(row) ? row : [];
  const isId = typeof id === "string" && /^[0-9a-f]{1,16}$/.test(id);
  const isBytes = bytes === null || (typeof bytes === "number" && bytes > 0);
  return isId && isBytes && typeof compactsForSpace === "boolean";
}
