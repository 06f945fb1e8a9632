import { etcdserverpb } from "@kvorum/api";
import type { Timer } from "@kvorum/base";
import type { MemberParts } from "../../boot/open-member.ts";
import { AutoCompactor } from "../../operations/compaction/auto-compactor.ts";
import { SpaceSchedule } from "../../operations/compaction/space-schedule.ts";
import { AutoDefragmenter, isAbove } from "../../operations/space/auto-defragmenter.ts";
import { spaceLimits } from "../../operations/space/limits.ts";
import { PeerCapacities } from "../../operations/space/peer-capacities.ts";
import { SpaceGauge } from "../../operations/space/space-gauge.ts";
import type { Consensus } from "../../replication/consensus/consensus.ts";
import type { PeerLink } from "../../replication/link/peer-link.ts";
import type { Quota } from "../../state-machine/quota.ts";
import { proposeCompaction } from "./leader-duties.ts";
import { NoSpaceAlarm } from "./no-space-alarm.ts";
import type { StoreMaintenance } from "./store-maintenance.ts";

const { NOSPACE, CORRUPT } = etcdserverpb.AlarmType;

interface SpaceWiring {
  readonly quota: Quota;
  readonly consensus: Consensus;
  readonly maintenance: StoreMaintenance;
  readonly peers: Pick<PeerLink, "capacityOf">;
}

/** What keeps a member's store below its quota. Every member runs it, whether or not it leads. */
export interface SpaceParts {
  readonly alarm: NoSpaceAlarm;
  readonly gauge: SpaceGauge;
  /** Call it once the member has caught up with its log. */
  start(): void;
  stop(): void;
}

export function wireSpace(parts: MemberParts, wiring: SpaceWiring): SpaceParts {
  const { options, opened, disk } = parts;
  const { clock, logger, onFault } = options;
  const { quota, consensus, maintenance } = wiring;
  const stopping = new AbortController();
  const { signal } = stopping;
  const alarm = new NoSpaceAlarm(consensus, { id: disk.log.memberId, opened, logger });
  const gauge = new SpaceGauge(opened, () => {
    if (quota.quotaBytes < 0) return Infinity;
    // The cause of the alarm is gone only when the write that it refused would fit.
    const refusedBytes = alarm.isOwn ? quota.refusedBytes : 0;
    return Math.max(quota.quotaBytes - refusedBytes, quota.quotaBytes * spaceLimits.leftShareMin);
  });
  const defragmenter = new AutoDefragmenter({
    gauge,
    clock,
    logger,
    defragment: (isUrgent) => maintenance.defragment(isUrgent),
    isStopped: () => signal.aborted,
  });
  const look = (): void => {
    const space = gauge.read();
    if (!isAbove(space, spaceLimits.fullShare)) alarm.end().catch(onFault);
    if (!maintenance.isDefragmenting) defragmenter.look(space).catch(onFault);
  };
  let timer: Timer | undefined;
  let compactor: AutoCompactor | undefined;
  return {
    alarm,
    gauge,
    start() {
      if (signal.aborted) return;
      look();
      timer = clock.every(spaceLimits.lookEveryMs, look);
      if (options.autoCompaction?.mode !== "space") return;
      compactor = wireSpaceCompactor(parts, { ...wiring, gauge, signal });
    },
    stop() {
      stopping.abort();
      timer?.clear();
      compactor?.stop();
    },
  };
}

function wireSpaceCompactor(
  { options, opened, disk, cluster }: MemberParts,
  wiring: SpaceWiring & { readonly gauge: SpaceGauge; readonly signal: AbortSignal },
): AutoCompactor {
  const { clock, logger, peerClient } = options;
  const { quota, consensus, peers, gauge, signal } = wiring;
  const others = new PeerCapacities({
    peers: () => cluster.members().filter(({ id }) => id !== disk.log.memberId),
    capacityOf: (id) => peers.capacityOf(id),
    quotaBytes: quota.quotaBytes,
    peerClient,
    clock,
    logger,
    signal,
  });
  const capacityBytes = () => {
    const leastBytes = Math.min(gauge.read().capacityBytes, others.leastBytes());
    return quota.quotaBytes < 0 && leastBytes === Infinity ? undefined : leastBytes;
  };
  const isUrgent = () => opened.alarms.has(NOSPACE);
  const schedule = new SpaceSchedule({ opened, clock, capacityBytes, isUrgent, signal });
  return new AutoCompactor({
    auto: { mode: "space", schedule },
    clock,
    logger,
    mayCompact: () => consensus.node.leader !== 0n && !opened.alarms.has(CORRUPT),
    currentRevision: () => opened.store.currentRevision,
    compact: (revision) => proposeCompaction(consensus, revision),
  });
}
