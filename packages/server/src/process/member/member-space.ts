import { etcdserverpb } from "@kvorum/api";
import type { MemberId } from "@kvorum/base";
import type { MemberParts } from "../../boot/open-member.ts";
import { memberPath } from "../../data-dir/data-dir-paths.ts";
import { AutoCompactor } from "../../operations/compaction/auto-compactor.ts";
import { SpaceSchedule } from "../../operations/compaction/space-schedule.ts";
import { AutoDefragmenter } from "../../operations/space/auto-defragmenter.ts";
import { DiskGauge } from "../../operations/space/disk-gauge.ts";
import { spaceLimits } from "../../operations/space/limits.ts";
import { PeerCapacities } from "../../operations/space/peer-capacities.ts";
import {
  actionsFor,
  type DiskState,
  hasDiskFor,
  isMakingSpace,
  leftQuotaBytes,
  type QuotaState,
} from "../../operations/space/policy.ts";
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

/** Measures a member for the capacity policy, and acts on it. It runs whether or not it leads. */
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
      Math.min(leftQuotaBytes(this.#quotaState()), this.#disk.storeBytesMax),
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
    const timer = clock.every(spaceLimits.checkEveryMs, () => this.#check());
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
    this.#check();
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
    const store = this.#gauge.read();
    return store.tombstoneBytes + (isMakingSpace(this.#storeState(store)) ? store.unusedBytes : 0);
  }

  hasDiskFor(costBytes: number): boolean {
    // Every write comes here, so the usual case measures nothing.
    if (!this.#disk.isLow) return true;
    if (!this.#stopping.signal.aborted) this.#disk.refresh().catch(this.#parts.options.onFault);
    return hasDiskFor(costBytes, this.#diskState());
  }

  /**
   * Call it when an entry was applied although the quota did not allow its cost. While the member
   * makes space, it leaves the alarm to a later entry.
   */
  exceeded(): void {
    const { quota } = this.#wiring;
    const isStillFull = () =>
      !isMakingSpace(this.#storeState()) && !quota.allows(quota.refusedBytes);
    if (this.hasDiskFor(quota.refusedBytes)) this.alarm.raiseOnceCaughtUp(isStillFull);
    else this.alarm.raise();
  }

  get #compactsForSpace(): boolean {
    return this.#parts.options.autoCompaction?.mode === "space";
  }

  #quotaState(): QuotaState {
    const { refusedBytes } = this.#wiring.quota;
    return { quotaBytes: this.#quotaBytes, refusedBytes, hasOwnAlarm: this.alarm.isOwn };
  }

  #storeState(store = this.#gauge.read()) {
    const otherwise = this.#wiring.maintenance.isDefragmenting ? "requested" : "none";
    const defragmentation = this.#defragmenter.state(store) ?? otherwise;
    return { store, defragmentation, isCompacting: this.#parts.opened.store.isCompacting } as const;
  }

  #diskState(): DiskState {
    const voters = this.#parts.cluster.members().filter(({ isLearner }) => !isLearner);
    const staying = voters.filter(
      ({ id }) =>
        this.#wiring.peers.connectedSinceMs(id) !== undefined && !this.#others.fillsAsSoon(id),
    );
    return {
      isDiskLow: this.#disk.isLow,
      spareDiskBytes: this.#disk.spareBytes(),
      othersHaveQuorum: staying.length > voters.length / 2,
    };
  }

  async #paceAppends(): Promise<void> {
    await this.#disk.refresh();
    if (this.#stopping.signal.aborted) return;
    this.#wiring.consensus.renewAppendBudget(this.#disk.unappliedBytesMax);
  }

  #check(): void {
    const { onFault, phase } = this.#parts.options;
    const { signal } = this.#stopping;
    this.#paceAppends().catch(onFault);
    const store = this.#gauge.read();
    const isReady = !phase.isBefore("ready");
    const actions = actionsFor({
      ...this.#storeState(store),
      ...this.#quotaState(),
      ...this.#diskState(),
      storeBytesMax: this.#disk.storeBytesMax,
      compactsForSpace: this.#compactsForSpace,
      isReady,
    });
    if (actions.defragment) this.#defragmenter.run(store).catch(onFault);
    if (actions.askPeers) this.#others.refresh();
    if (actions.measureKeys) this.#gauge.measureKeys(signal).catch(onFault);
    if (actions.measureTombstones) this.#gauge.measureTombstones(signal).catch(onFault);
    if (isReady) this.alarm.check({ hasSpace: actions.endAlarm }).catch(onFault);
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
