// A member. `start` runs the steps of the start (ARCHITECTURE.md), and `#begin` is step 8.
import type { RequestListener } from "node:http";
import type { ClusterId, MemberId, Timer } from "@kvorum/base";
import type { GrpcServer } from "@kvorum/grpc";
import type { JsonGateway } from "../../api/gateway/json-gateway.ts";
import type { InProcessServer } from "../../api/in-process/in-process-server.ts";
import type { ClientShares } from "../../api/rpc/call/client-shares.ts";
import { fencedError } from "../../api/rpc/call/guard.ts";
import { OpenStreams } from "../../api/rpc/call/open-streams.ts";
import type { LocalClient } from "../../api/rpc/concurrency/local-client.ts";
import type { StatusFacts } from "../../api/rpc/maintenance.ts";
import { type WiredServices, wireServices } from "../../api/rpc/services.ts";
import type { UsageLimits } from "../../api/rpc/usage-limits/usage-limits.ts";
import type { MemberOptions } from "../../boot/member-options.ts";
import { closeMember, type MemberParts, openMember } from "../../boot/open-member.ts";
import { RemovalWatch } from "../../data-dir/removal-watch.ts";
import type { EntryObserver } from "../../operations/backup/member-source.ts";
import { DiagnosticsService } from "../../operations/diagnostics/diagnostics-service.ts";
import { RequestObserver } from "../../operations/diagnostics/request-observer.ts";
import { RevisionTimes } from "../../operations/diagnostics/times/revision-times.ts";
import { type ScrubParts, wireScrubber } from "../../operations/repair/detect/wire-scrubber.ts";
import { openOrRepair, type RepairHost } from "../../operations/repair/open-or-repair.ts";
import { type PastRepair, readRepairs } from "../../operations/repair/past-repairs.ts";
import { StoreDonor } from "../../operations/repair/sources/store-donor.ts";
import { Consensus } from "../../replication/consensus/consensus.ts";
import { LeaderTransfer } from "../../replication/consensus/leadership/leader-transfer.ts";
import { ProposalIds } from "../../replication/consensus/proposals/proposal-ids.ts";
import { LeaseAuthority } from "../../replication/lease/lease-authority.ts";
import type { PeerCheck } from "../../replication/link/peer-check.ts";
import { PeerLink } from "../../replication/link/peer-link.ts";
import { applyConfChange } from "../../replication/membership/apply-conf-change.ts";
import { isStorageVersion } from "../../replication/membership/version-monitor.ts";
import {
  type MembershipParts,
  wireMembership,
} from "../../replication/membership/wire-membership.ts";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import type { Phase } from "../../shared/observe/phase.ts";
import { leaseExtensionMsOf } from "../../shared/timing.ts";
import { Applier } from "../../state-machine/apply/applier.ts";
import { ApplyLoop } from "../../state-machine/apply/apply-loop.ts";
import { ApplyMetrics } from "../../state-machine/apply/apply-metrics.ts";
import { applyPauses } from "../../state-machine/apply/apply-pauses.ts";
import { writtenKeys } from "../../state-machine/apply/written-keys.ts";
import { authLimits } from "../../state-machine/auth/limits.ts";
import { OldEtcdGuard } from "../../state-machine/auth/old-etcd.ts";
import { Passwords } from "../../state-machine/auth/passwords.ts";
import { Quota } from "../../state-machine/quota.ts";
import { installContext } from "../../state-machine/store/install-snapshot.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import { ReceivedStores } from "../../state-machine/store/received-stores.ts";
import { JoinAndLeave } from "./join-and-leave.ts";
import { type LeaderDuties, wireLeaderDuties } from "./leader-duties.ts";
import { Leadership } from "./leadership.ts";
import { MemberLog } from "./member-log.ts";
import { MemberSpace } from "./member-space.ts";
import { statusFacts } from "./member-status.ts";
import { PendingJump } from "./pending-jump.ts";
import { StoreMaintenance } from "./store-maintenance.ts";
import { WatchTokens } from "./watch-tokens.ts";
import { type HistoryParts, wireHistory } from "./wire-history.ts";
import { type RaftParts, wireRaftNode } from "./wire-raft-node.ts";
import { type SnapshotParts, wireSnapshots } from "./wire-snapshots.ts";

const NO_LEADER =
  "no leader is known: a majority of the members must run and reach each other's peer URLs";
const CATCHING_UP = "this member serves when it has caught up with the leader";

/**
 * A running member: the composition root. Both data paths are wired here and nowhere else.
 *
 * ```
 *  openMember -> engine, Store (leases, keys, watch hub, alarms), Cluster
 *           \--> WAL ---> raft node -> Consensus -> ApplyLoop -> Applier -> Store
 *  GrpcServer, JsonGateway -> guard -> services -> Proposer, ReadIndexQueue (in Consensus) and Store
 * ```
 */
export class Member {
  readonly id: MemberId;
  readonly clusterId: ClusterId;
  readonly cluster: Cluster;
  readonly store: OpenedStore;
  readonly consensus: Consensus;
  readonly applyLoop: ApplyLoop;
  readonly quota: Quota;
  readonly maintenance: StoreMaintenance;
  readonly revisionTimes: RevisionTimes;
  /** Give `grpc` the clients' connections, and `gateway` their HTTP requests under /v3/. */
  readonly grpc: GrpcServer;
  readonly gateway: JsonGateway;
  readonly inProcess: InProcessServer;
  readonly leadership: Leadership;
  /** The member as a client of itself. */
  readonly local: LocalClient;
  readonly shares: ClientShares;
  /** Undefined without --limits-file. */
  readonly limits: UsageLimits | undefined;
  /** The hook on the request path: traffic, audit log and tracing. */
  readonly requests: RequestObserver;
  readonly watchTokens: WatchTokens;
  readonly joinAndLeave: JoinAndLeave;
  readonly #parts: MemberParts;
  readonly #log: MemberLog;
  readonly #jump: PendingJump;
  readonly #raft: RaftParts;
  readonly #ids: ProposalIds;
  readonly #membership: MembershipParts;
  readonly #received: ReceivedStores;
  readonly #history: HistoryParts;
  readonly #peers: PeerLink;
  readonly #space: MemberSpace;
  readonly #duties: LeaderDuties;
  readonly #snapshots: SnapshotParts;
  readonly #openStreams: OpenStreams;
  readonly #transfer: LeaderTransfer;
  readonly #applyStats: ApplyMetrics;
  readonly #leases: LeaseAuthority;
  readonly #passwords: Passwords;
  readonly #oldEtcd: OldEtcdGuard;
  readonly #scrub: ScrubParts;
  #repairs: readonly PastRepair[] = [];
  /** Periodically logs why the member does not serve yet. */
  #reminder: Timer | undefined;
  #removalWatch: RemovalWatch | undefined;
  #observer: EntryObserver | undefined;
  #stopping: Promise<void> | undefined;

  /**
   * Opens the data directory, joins or begins the cluster, and publishes this member. Resolves when
   * it serves clients.
   * @param onOpened called with the member and its peer port's handler, before other members are
   *   contacted. The member can report its status, but must not be given clients yet.
   * @throws StorageError | BackendError naming what is wrong with the directory or its files;
   *   StartAgain for `repeatStart`
   */
  static async start(
    options: MemberOptions,
    onOpened: (peerHandler: RequestListener, member: Member) => void,
    repairHost: RepairHost = {},
  ): Promise<Member> {
    const parts = await openOrRepair({
      options,
      host: repairHost,
      open: () => openMember(options),
    });
    const member = new Member(parts, repairHost);
    try {
      await member.revisionTimes.open();
      await member.#space.open();
      member.#repairs = await readRepairs({ fs: options.fs, dataDir: member.#parts.disk.dataDir });
      onOpened(member.#peers.handle, member);
      await member.#begin();
    } catch (error) {
      await member.stop();
      throw error;
    }
    return member;
  }

  private constructor(parts: MemberParts, repairHost: RepairHost) {
    this.#parts = parts;
    const { options, disk, opened, cluster } = parts;
    const { clock } = options;
    const jump = new PendingJump(parts);
    this.#jump = jump;
    this.id = disk.log.memberId;
    this.clusterId = disk.log.clusterId;
    this.#log = new MemberLog(options, { memberId: this.id, clusterId: this.clusterId });
    this.cluster = cluster;
    this.store = opened;
    this.requests = new RequestObserver({ ...options, auth: opened.auth });
    this.quota = new Quota(options.quotaBytes, () => opened.buffered.stat().sizeBytes);
    this.#ids = new ProposalIds({ memberId: this.id, wallMs: clock.wallMs() });
    this.maintenance = this.#wireMaintenance();
    this.#received = new ReceivedStores(installContext(options, disk.dataDir), disk.position.index);
    const probe = () => this.#peers.probe();
    this.#history = wireHistory(parts, { consensus: () => this.consensus, probe });
    this.#peers = this.#wirePeers();
    this.leadership = this.#wireLeadership();
    this.#raft = wireRaftNode(parts, jump, () => this.consensus.wake());
    this.consensus = this.#wireConsensus();
    this.revisionTimes = RevisionTimes.of(parts, this.consensus);
    this.watchTokens = new WatchTokens(parts, this.consensus.reads);
    this.#leases = new LeaseAuthority(parts, this.consensus);
    const { consensus } = this;
    this.#space = this.#wireSpace();
    this.#applyStats = new ApplyMetrics(options, this.#log);
    this.#oldEtcd = new OldEtcdGuard({ id: this.id, cluster, opened, peers: this.#peers });
    this.applyLoop = this.#wireApplyLoop();
    this.#membership = wireMembership({
      member: options,
      id: this.id,
      cluster,
      consensus: this.consensus,
      ids: this.#ids,
      peers: this.#peers,
      storageVersion: () => this.maintenance.storageVersion(),
      setStorageVersion: (version) => this.maintenance.setStorageVersion(version),
    });
    const transfer = new LeaderTransfer({ ...options, consensus, cluster, peers: this.#peers });
    this.#transfer = transfer;
    this.joinAndLeave = new JoinAndLeave(parts, { ...this.#membership, consensus, transfer, jump });
    this.#duties = wireLeaderDuties({
      id: this.id,
      member: options,
      opened,
      cluster,
      consensus,
      transfer: this.#transfer,
      isRefused: (id) => this.#history.guard.refuses(id),
      isEntryUnfinished: () => this.applyLoop.isEntryUnfinished,
      onLeaseExpiry: (expiry) => this.requests.leaseExpired(expiry),
    });
    this.#snapshots = wireSnapshots({
      parts,
      consensus: this.consensus,
      applyLoop: this.applyLoop,
      peers: this.#peers,
      received: this.#received,
    });
    const hasLeader = () => consensus.node.leader !== 0n;
    this.#openStreams = new OpenStreams({ ...options, hasLeader });
    this.#passwords = new Passwords(options.auth?.bcryptCost ?? authLimits.bcryptCost);
    const services = this.#wireServices();
    ({ grpc: this.grpc, gateway: this.gateway, local: this.local } = services);
    ({ inProcess: this.inProcess, shares: this.shares, limits: this.limits } = services);
    this.#scrub = this.#wireScrubber(repairHost);
    this.#log.opened(parts);
  }

  get phase(): Phase {
    return this.#parts.options.phase;
  }

  /** The first error that showed the store to be corrupt; undefined while it counts as intact. */
  get corruption(): Error | undefined {
    return this.#parts.corruption.error;
  }

  /**
   * Takes the error of a read of the store that no request depends on. If it is corruption, the
   * member notes it and serves on until it can be repaired. Other errors are ignored.
   */
  noticeCorruption(error: unknown): void {
    this.#parts.corruption.notice(error);
  }

  /** The host runs its `watch`. */
  get peerCheck(): PeerCheck {
    return this.#peers.check;
  }

  /** The past repairs of this member's store, oldest first. */
  get repairs(): readonly PastRepair[] {
    return this.#repairs;
  }

  /**
   * Stops gracefully: requests in flight are served or fail with "server stopped". Idempotent.
   * @param drained the member stays open until this settles, for requests that its host serves
   */
  stop(drained?: Promise<unknown>): Promise<void> {
    this.#stopping ??= this.#stop(drained);
    return this.#stopping;
  }

  /** Call it from `onOpened`, before the first entry is applied. A member has one observer. */
  observe(create: (parts: MemberParts, peers: PeerLink) => EntryObserver): void {
    this.#observer = create(this.#parts, this.#peers);
  }

  status(): StatusFacts {
    const { opened, cluster } = this.#parts;
    return statusFacts({
      node: this.consensus.node,
      applyLoop: this.applyLoop,
      alarms: opened.alarms,
      cluster,
      quota: this.quota,
      size: opened.buffered.stat(),
      storageVersion: this.maintenance.storageVersion(),
    });
  }

  /** The counters of the member's parts since the start. */
  counts() {
    return {
      leaderChanges: this.leadership.changes,
      slowApplies: this.#applyStats.slow,
      expiredLeases: this.#duties.expirer.expired,
      lateHeartbeats: this.consensus.lateHeartbeats,
      learnerPromotions: this.#membership.membership.promotions,
      snapshotsInstalling: this.#snapshots.installer.isInstalling ? 1 : 0,
      lastScrubMs: this.#scrub.scrubber.lastSuccessMs,
      refusedPeers: this.#history.guard.refusedCount,
      divergedPeers: this.#history.divergence.differingCount,
      walWriteBytes: this.#parts.disk.log.writes.bytes,
    };
  }

  async #begin(): Promise<void> {
    const { options, disk, opened } = this.#parts;
    const engineDirectory = () => opened.engineDirectory;
    this.#removalWatch = new RemovalWatch({ ...options, ...disk.dataDir, engineDirectory });
    this.#peers.connect(this.#parts.joinNote?.others ?? disk.remotes);
    this.#peers.membersChanged(this.cluster.members());
    this.consensus.start();
    this.consensus.campaignIfAlone();
    const { node, requestTimeoutMs } = this.consensus;
    this.#reminder = options.clock.every(requestTimeoutMs, () =>
      this.#log.unpublished(requestTimeoutMs, {
        committedIndex: node.committedIndex,
        appliedIndex: this.applyLoop.appliedIndex,
      }),
    );
    const whyBehind = () => (node.leader === 0n ? NO_LEADER : CATCHING_UP);
    options.phase.enter("awaitingLeader", whyBehind);
    // The others take a member that has published, but has no entry of a leader, for emptied.
    await this.#history.led;
    await this.#jump.finish();
    const attributes = { id: this.id, name: options.name, clientUrls: options.advertiseClientUrls };
    await this.joinAndLeave.finishJoin(async () => {
      options.phase.enter("publishing", whyBehind);
      await this.#membership.publisher.publishAttributes(attributes);
      this.#reminder?.clear();
    });
    // The way back to etcd needs a forced start's jump in the store, also after a kill.
    if (this.#parts.forcedIndex > disk.position.index) await this.#parts.opened.buffered.flush();
    options.phase.enter("checkingOwner");
    await this.#observer?.control?.admit((reason) => this.#fence(reason));
    options.phase.enter("ready");
    this.revisionTimes.start();
    this.#space.start();
    this.#log.published(requestTimeoutMs);
    await this.#scrub.scrubber.start();
  }

  /** @param reason undefined lifts the fence */
  #fence(reason: string | undefined): void {
    if (reason === undefined) {
      this.phase.liftFence();
      return;
    }
    this.phase.enter("fenced", reason);
    this.#openStreams.endAll(fencedError(reason));
  }

  #removed(): void {
    if (!this.joinAndLeave.rejoinsIfReplaced(() => this.#endAsRemoved())) this.#endAsRemoved();
  }

  /** The other members no longer respond, so calls that wait for them would only delay the stop. */
  #endAsRemoved(): void {
    this.#log.removed();
    if (!this.joinAndLeave.removed()) this.#parts.options.onRemoved();
    this.#leases.stop();
    this.consensus.refuse();
  }

  async #stop(drained: Promise<unknown> | undefined): Promise<void> {
    const { publisher, versions, changes, downgrades } = this.#membership;
    this.phase.enter("stopping");
    this.#log.closing();
    this.#reminder?.clear();
    this.#removalWatch?.stop();
    this.joinAndLeave.stop();
    this.#jump.stop();
    publisher.stop();
    versions.stop();
    downgrades.stop();
    changes.stop();
    this.#duties.stop();
    const spaceStopped = this.#space.stop();
    this.maintenance.stop();
    this.#openStreams.stop();
    this.limits?.stop();
    this.#scrub.repairExit.stop();
    const scrubEnded = this.#scrub.scrubber.stop();
    const servers = [this.grpc, this.gateway, this.inProcess];
    await Promise.all([...servers.map((server) => server.drain()), drained, scrubEnded]);
    this.#passwords.close();
    this.#leases.stop();
    const observed = this.#observer?.stop();
    // Its failure is thrown once the member is closed.
    await this.#transfer.stepDown(observed?.catch(() => {}));
    await this.consensus.stop();
    this.applyLoop.stop();
    await spaceStopped;
    await this.revisionTimes.close();
    await this.#raft.backlog.stop();
    await this.requests.close();
    await this.#snapshots.compactor.stop();
    await this.#snapshots.installer.stop();
    await this.#peers.stop();
    await this.#received.close();
    await this.store.store.beforeStop();
    await closeMember(this.#parts);
    this.#log.closed();
    await observed;
  }

  #wirePeers(): PeerLink {
    const { options, disk, opened, cluster } = this.#parts;
    const common = {
      member: options,
      id: this.id,
      cluster,
      opened,
      context: installContext(options, disk.dataDir),
      consensus: () => this.consensus,
      onCorruption: (error: Error) => {
        this.noticeCorruption(error);
        const reason = "this leader can't read its store to send it";
        this.#transfer.yieldLeadership(reason, { error: error.message }).catch(options.onFault);
      },
    };
    return new PeerLink({
      ...common,
      donor: new StoreDonor({
        ...common,
        position: () => this.#parts.position.current,
        history: () => this.#parts.history.build(),
        corruption: () => this.corruption,
      }),
      capacity: () => this.#space.capacity(),
      received: this.#received,
      guard: this.#history.guard,
      membership: () => this.#membership.membership,
      backupStanding: () => this.#observer?.control?.standing(),
      sponsor: () => this.joinAndLeave.sponsor,
      storageVersion: () => this.maintenance.storageVersion(),
      onRemoved: () => this.#removed(),
    });
  }

  #wireLeadership(): Leadership {
    const { options, opened } = this.#parts;
    return new Leadership({
      opened,
      leaseExtensionMs: leaseExtensionMsOf(options),
      consensus: () => this.consensus,
      membership: () => this.#membership,
      leases: () => this.#leases,
    });
  }

  #wireMaintenance(): StoreMaintenance {
    const { options, opened, disk } = this.#parts;
    return new StoreMaintenance({
      member: options,
      opened,
      snapDirectory: disk.dataDir.snapDirectory,
      onScanError: (error) => this.noticeCorruption(error),
    });
  }

  #wireSpace(): MemberSpace {
    const { consensus, quota, maintenance } = this;
    const space = new MemberSpace(this.#parts, {
      consensus,
      quota,
      maintenance,
      peers: this.#peers,
      boundWal: (bound) => this.#snapshots.compactor.bound(bound),
    });
    quota.rules = space;
    return space;
  }

  #wireScrubber({ archive }: RepairHost): ScrubParts {
    const peers = {
      isConnected: (id: MemberId) => this.#peers.connectedSinceMs(id) !== undefined,
      handOver: () => this.#transfer.handOver(),
    };
    return wireScrubber(this.#parts, peers, archive);
  }

  #wireConsensus(): Consensus {
    const { options, disk, cluster } = this.#parts;
    return new Consensus({
      node: this.#raft.node,
      ids: this.#ids,
      clock: options.clock,
      log: disk.log.wal,
      heartbeatIntervalMs: options.heartbeatIntervalMs,
      electionTimeoutMs: options.electionTimeoutMs,
      initialElectionTickAdvance: options.initialElectionTickAdvance,
      preVote: options.preVote,
      requestBytesMax: options.requestBytesMax,
      queuedBytesMax: options.proposalsQueuedBytesMax,
      apply: (entries) => this.applyLoop.push(entries),
      onLogging: (entries) => this.#parts.opened.watchHub.readAhead(writtenKeys(entries)),
      send: (messages) => this.#peers.send(messages),
      isSnapshotAhead: (id) => this.#peers.isSnapshotAhead(id),
      onTick: (lateMs) => options.metrics.histograms.eventLoopDelay.observe(lateMs / 1000),
      onLateHeartbeat: (to, exceededMs) => this.#log.lateHeartbeat(to, exceededMs),
      snapshots: {
        save: (snapshot) => {
          this.#membership.changes.snapshotCame();
          return this.#snapshots.installer.save(snapshot);
        },
        install: async (snapshot, stop) => {
          await this.#snapshots.installer.install(snapshot, stop);
          this.#membership.publisher.repeat();
        },
      },
      onSoftState: (state) => this.leadership.softStateChanged(state),
      onFault: options.onFault,
      connectedSinceMs: (id) => this.#peers.connectedSinceMs(id),
      members: () => cluster.members().map(({ id }) => id),
    });
  }

  #wireApplyLoop(): ApplyLoop {
    const { options, disk, opened, cluster, position, history } = this.#parts;
    const applier = wireApplier(this.#parts, {
      quota: this.quota,
      log: this.#log,
      maintenance: this.maintenance,
      onQuotaExceeded: () => this.#space.exceeded(),
    });
    return new ApplyLoop({
      clock: options.clock,
      consistentIndex: disk.position.index,
      consistentTerm: disk.position.term,
      prepare: (proposal, consumer) =>
        this.#oldEtcd.admits(proposal) && applier.prepare(proposal, consumer),
      apply: (proposal, index, consumer) => applier.apply(proposal, index, consumer),
      takeOwner: (high, low) => this.consensus.proposer.take(high, low),
      applyConfChange: (change) =>
        applyConfChange(
          {
            id: this.id,
            cluster,
            opened,
            peers: this.#peers,
            consensus: this.consensus,
            changes: this.#membership.changes,
            learnersMax: options.learnersMax,
            clock: options.clock,
            logger: options.logger,
            onRemoved: () => this.#removed(),
          },
          change,
        ),
      onEmptyEntry: (entry) => {
        this.#membership.changes.emptyEntry(entry);
        this.leadership.termBegan(entry.term);
        this.#jump.termBegan(entry.term, this.consensus, this.#membership.publisher);
      },
      onEntry: (entry) => {
        if (!this.#jump.isPending) this.#observer?.onEntry(entry);
        position.current = entry;
        history.applying(entry, opened.store.currentRevision, opened.buffered);
      },
      ...applyPauses(opened, this.#space, () => this.consensus.node.isLeader),
      onApplied: (index) => {
        this.#jump.applied();
        this.#history.applied();
        this.revisionTimes.applied();
        this.consensus.applied(index);
        this.#membership.changes.retry();
        if (this.consensus.node.leader === 0n) this.consensus.campaignIfAlone();
        this.#snapshots.compactor.applied(index);
      },
      onOutcome: (proposal, response, tookMs) =>
        this.#applyStats.outcome(proposal, response, tookMs),
      onFault: (error) => opened.buffered.fail(error),
    });
  }

  #wireServices(): WiredServices {
    const { options, opened, header, position } = this.#parts;
    return wireServices({
      member: options,
      memberId: this.id,
      opened,
      header,
      quota: this.quota,
      ids: this.#ids,
      membership: this.#membership.membership,
      downgrades: this.#membership.downgrades,
      consensus: this.consensus,
      leases: this.#leases,
      term: () => position.current.term,
      history: this.watchTokens,
      status: () => this.status(),
      defragment: () => this.maintenance.defragment(),
      moveLeader: (target) => this.#transfer.moveTo(target),
      snapshots: this.maintenance,
      onQuotaExceeded: (refuse) => this.#space.alarm.raise(refuse),
      hook: this.requests,
      openStreams: this.#openStreams,
      passwords: this.#passwords,
      checkAuthEnable: () => this.#oldEtcd.checkEnable(),
      diagnostics: (parts) =>
        new DiagnosticsService({
          ...parts,
          opened,
          clock: options.clock,
          reads: this.consensus.reads,
          times: this.revisionTimes,
          traffic: this.requests.traffic,
          engine: options.engine,
          peerCheck: this.peerCheck,
          certificates: options.certificates,
          backup: () => this.#observer?.control,
        }).methods(),
    });
  }
}

interface ApplierWiring {
  readonly quota: Quota;
  readonly log: MemberLog;
  readonly maintenance: StoreMaintenance;
  readonly onQuotaExceeded: () => void;
}

/** Creates the applier for a member's entries. */
function wireApplier({ options, opened, cluster }: MemberParts, wiring: ApplierWiring): Applier {
  const { quota, log, maintenance, onQuotaExceeded } = wiring;
  return new Applier({
    opened,
    cluster,
    quota,
    onQuotaExceeded,
    logger: options.logger,
    onClusterVersion: (version, previous) => {
      log.clusterVersion(version, previous);
      if (isStorageVersion(version)) maintenance.setStorageVersion(version);
    },
  });
}
