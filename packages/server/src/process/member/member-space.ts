import { etcdserverpb } from "@kvorum/api";
import type { MemberId } from "@kvorum/base";
import type { MemberParts } from "../../boot/open-member.ts";
import { memberPath } from "../../data-dir/data-dir-paths.ts";
import { AutoCompactor } from "../../operations/compaction/auto-compactor.ts";
import { SpaceSchedule } from "../../operations/compaction/space-schedule.ts";
import { AutoDefragmenter, isAbove } from "../../operations/space/auto-defragmenter.ts";
import { DiskGauge } from "../../operations/space/disk-gauge.ts";
import { diskLimits, spaceLimits } from "../../operations/space/limits.ts";
import { PeerCapacities } from "../../operations/space/peer-capacities.ts";
import { SpaceGauge } from "../../operations/space/space-gauge.ts";
import type { Consensus } from "../../replication/consensus/consensus.ts";
import type { WalBound } from "../../replication/consensus/log/log-compactor.ts";
import type { PeerLink } from "../../replication/link/peer-link.ts";
import type { Capacity } from "../../replication/peer/peer-host.ts";
import type { Quota, QuotaRules } from "../../state-machine/quota.ts";
import { proposeCompaction } from "./leader-duties.ts";
import { NoSpaceAlarm } from "./no-space-alarm.ts";
import type { StoreMaintenance } from "./store-maintenance.ts";

const { NOSPACE, CORRUPT } = etcdserverpb.AlarmType;

interface SpaceWiring {
  readonly quota: Quota;
  readonly consensus: Consensus;
  readonly maintenance: StoreMaintenance;
  readonly peers: Pick<PeerLink, "capacityOf" | "connectedSinceMs">;
  readonly boundWal: (bound: WalBound) => void;
}

/** Keeps a member within its quota and its disk. Every member runs it, whether or not it leads. */
export class MemberSpace implements QuotaRules {
  readonly alarm: NoSpaceAlarm;
  readonly #parts: MemberParts;
  readonly #wiring: SpaceWiring;
  readonly #stopping = new AbortController();
  /** Infinity without a quota. */
  readonly #quotaBytes: number;
  readonly #disk: DiskGauge;
  readonly #gauge: SpaceGauge;
  readonly #others: PeerCapacities;
  readonly #defragmenter: AutoDefragmenter;

  /** It bounds the WAL and defragments from now on, since catching up takes space too. */
  constructor(parts: MemberParts, wiring: SpaceWiring) {
    this.#parts = parts;
    this.#wiring = wiring;
    const { options, opened, disk, cluster } = parts;
    const { clock, logger } = options;
    const { quota, consensus, maintenance, peers } = wiring;
    const { signal } = this.#stopping;
    const id = disk.log.memberId;
    const isConnected = (other: MemberId) => peers.connectedSinceMs(other) !== undefined;
    this.#quotaBytes = quota.quotaBytes < 0 ? Infinity : quota.quotaBytes;
    this.alarm = new NoSpaceAlarm(consensus, { id, opened, clock, logger, isConnected });
    this.#disk = this.#wireDisk();
    this.#gauge = new SpaceGauge(opened, () =>
      Math.min(this.#leftQuotaBytes(), this.#disk.storeBytesMax),
    );
    this.#others = new PeerCapacities({
      ...options,
      peers: () => cluster.members().filter((member) => member.id !== id),
      capacityOf: (other) => peers.capacityOf(other),
      quotaBytes: quota.quotaBytes,
      heldBytes: () => opened.buffered.sizes.heldBytes,
      spareDiskBytes: () => this.#disk.spareBytes(),
      path: memberPath(disk.dataDir, "peerCapacities"),
      signal,
    });
    this.#defragmenter = new AutoDefragmenter({
      gauge: this.#gauge,
      clock,
      logger,
      defragment: (isUrgent) => maintenance.defragment(isUrgent),
      isStopped: () => signal.aborted,
    });
    const timer = clock.every(spaceLimits.lookEveryMs, () => this.#look());
    signal.addEventListener("abort", () => timer.clear());
    // A leader may send more than the disk holds before the first measurement.
    consensus.renewAppendBudget(0);
    this.#paceAppends().catch(options.onFault);
  }

  open(): Promise<void> {
    return this.#others.open();
  }

  /** Call it once the member is ready. */
  start(): void {
    const { signal } = this.#stopping;
    if (signal.aborted) return;
    this.#look();
    if (!this.#compactsForSpace) return;
    const compactor = this.#wireCompactor();
    signal.addEventListener("abort", () => compactor.stop());
  }

  /** Stops at once, and resolves when it no longer writes into the data directory. */
  stop(): Promise<void> {
    this.#stopping.abort();
    return this.#others.close();
  }

  /** The smaller of the quota and what the disk can hold; infinity if neither limits the store. */
  get storeBytesMax(): number {
    return Math.min(this.#quotaBytes, this.#disk.storeBytesMax);
  }

  capacity(): Capacity {
    return {
      bytes: this.#gauge.read().capacityBytes,
      spareDiskBytes: this.#disk.spareBytes(),
      compactsForSpace: this.#compactsForSpace,
    };
  }

  exemptBytes(): number {
    const space = this.#gauge.read();
    return space.tombstoneBytes + (this.#isMakingSpace() ? space.unusedBytes : 0);
  }

  hasDiskFor(costBytes: number): boolean {
    if (!this.#disk.isLow) return true;
    this.#measureDisk();
    return costBytes < this.#disk.spareBytes() || this.#othersHaveQuorum();
  }

  /**
   * Call it when an entry was applied although the quota did not allow its cost. While the member
   * makes space, it leaves the alarm to a later entry.
   */
  exceeded(): void {
    const { quota } = this.#wiring;
    const isStillFull = () => !this.#isMakingSpace() && !quota.allows(quota.refusedBytes);
    if (this.hasDiskFor(quota.refusedBytes)) this.alarm.raiseOnceCaughtUp(isStillFull);
    else this.alarm.raise();
  }

  #isMakingSpace(): boolean {
    return this.#parts.opened.store.isCompacting || this.#defragmenter.helps(this.#gauge.read());
  }

  get #compactsForSpace(): boolean {
    return this.#parts.options.autoCompaction?.mode === "space";
  }

  /** The cause of the alarm is gone only when the write that it refused would fit. */
  #leftQuotaBytes(): number {
    const refusedBytes = this.alarm.isOwn ? this.#wiring.quota.refusedBytes : 0;
    return Math.max(this.#quotaBytes - refusedBytes, this.#quotaBytes * spaceLimits.leftShareMin);
  }

  /** Whether the cluster would go on if this member's disk filled up, and it exited. */
  #othersHaveQuorum(): boolean {
    const voters = this.#parts.cluster.members().filter(({ isLearner }) => !isLearner);
    const staying = voters.filter(
      ({ id }) =>
        this.#wiring.peers.connectedSinceMs(id) !== undefined && !this.#others.fillsAsSoon(id),
    );
    return staying.length > voters.length / 2;
  }

  #measureDisk(): void {
    if (!this.#stopping.signal.aborted) this.#disk.look().catch(this.#parts.options.onFault);
  }

  async #paceAppends(): Promise<void> {
    await this.#disk.look();
    if (this.#stopping.signal.aborted) return;
    this.#wiring.consensus.renewAppendBudget(this.#disk.unappliedBytesMax);
  }

  #look(): void {
    const { onFault } = this.#parts.options;
    const { quota, maintenance } = this.#wiring;
    this.#paceAppends().catch(onFault);
    const space = this.#gauge.read();
    // Between the disk's capacity and its reserve a store may stay for good, and reuse its pages.
    const isWorthwhile =
      space.quotaBytes < this.#disk.storeBytesMax ||
      space.unusedBytes >= diskLimits.unusedShareMin * space.sizeBytes ||
      this.alarm.isOwn;
    if (isWorthwhile && !maintenance.isDefragmenting) this.#defragmenter.look(space).catch(onFault);
    if (this.#compactsForSpace || this.#disk.isLow) this.#others.look();
    if (this.#parts.options.phase.isBefore("ready")) return;
    const { signal } = this.#stopping;
    if (this.#disk.isLow) this.#gauge.measureKeys(signal).catch(onFault);
    if (isAbove(space, spaceLimits.fullShare)) this.#gauge.measureTombstones(signal).catch(onFault);
    const hasSpace =
      space.sizeBytes - space.tombstoneBytes <= spaceLimits.fullShare * this.#leftQuotaBytes() &&
      this.hasDiskFor(quota.refusedBytes + diskLimits.endMarginBytes);
    this.alarm.look({ hasSpace }).catch(onFault);
  }

  #wireDisk(): DiskGauge {
    const { options, opened, disk } = this.#parts;
    const { consensus, maintenance, boundWal } = this.#wiring;
    const { proposer } = consensus;
    const store = () => {
      const directory = opened.engineDirectory;
      if (directory === undefined) return undefined;
      const { sizeBytes, sizeInUseBytes } = opened.buffered.stat();
      const { tombstoneBytes, deletionBytes } = this.#gauge.read();
      const usedBytes = Math.max(0, sizeInUseBytes - tombstoneBytes);
      const { isDefragmenting } = maintenance;
      return { directory, sizeBytes, usedBytes, deletionBytes, isDefragmenting };
    };
    return new DiskGauge({
      ...options,
      quotaBytes: this.#quotaBytes,
      walDirectory: disk.dataDir.walDirectory,
      preallocatedBytes: disk.backend.capabilities.preallocatedBytes ?? 0,
      store,
      writtenBytes: () => disk.log.writes.bytes,
      unwrittenBytes: () =>
        proposer.queuedRequestBytes +
        proposer.queuedBytes +
        proposer.keptBytes +
        opened.buffered.bufferedBytes,
      onMeasured: (bound) => this.#stopping.signal.aborted || boundWal(bound),
    });
  }

  #wireCompactor(): AutoCompactor {
    const { options, opened } = this.#parts;
    const { clock, logger, autoCompaction: auto } = options;
    const { consensus } = this.#wiring;
    const isDefault = auto?.mode === "space" && auto.isDefault;
    const schedule = new SpaceSchedule({
      opened,
      clock,
      capacityBytes: () => Math.min(this.#gauge.read().capacityBytes, this.#others.leastBytes()),
      hasQuota: this.#quotaBytes < Infinity,
      isUrgent: () => opened.alarms.has(NOSPACE),
      signal: this.#stopping.signal,
    });
    return new AutoCompactor({
      auto: { mode: "space", schedule },
      clock,
      logger,
      mayCompact: () =>
        consensus.node.leader !== 0n &&
        !opened.alarms.has(CORRUPT) &&
        (!isDefault || this.#others.allCompactForSpace()),
      currentRevision: () => opened.store.currentRevision,
      compact: (revision) => proposeCompaction(consensus, revision),
    });
  }
}
