import { setMaxListeners } from "node:events";
import type { RequestListener } from "node:http";
import { apiError } from "@kvorum/api";
import { COMPRESSED_FORMAT_VERSION, type FastEngine } from "@kvorum/backends";
import type { Coding } from "@kvorum/backends/recordstream";
import { hexId, type MemberId } from "@kvorum/base";
import { type Message, MessageType } from "@kvorum/raft";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";
import type { InstallContext } from "../../state-machine/store/install-snapshot.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import type { ReceivedStores } from "../../state-machine/store/received-stores.ts";
import type { Consensus } from "../consensus/consensus.ts";
import type { Peers } from "../consensus/peers.ts";
import type { DonorResponse, RepairRequest } from "../peer/codec/repair-codec.ts";
import { KeptConnections } from "../peer/http/dialer.ts";
import type { Target } from "../peer/peer-client.ts";
import type { Capacity, PeerHost } from "../peer/peer-host.ts";
import { PeerTransport } from "../peer/peer-transport.ts";
import type { TakenForms } from "../peer/snapshot/snapshot-form.ts";
import type { MemberTransport, ReplicationOptions } from "../replication-options.ts";
import type { HistoryGuard } from "./history-guard.ts";
import { PeerCheck } from "./peer-check.ts";
import { PeerResponder, type PeerResponderOptions } from "./peer-responder.ts";
import { SnapshotExchange, type SnapshotExchangeOptions } from "./snapshot-exchange.ts";

/** Sends this member's store to a peer that repairs its own. */
export interface Donor {
  /** Whether a transfer needs the Raft log to be kept. */
  readonly needsLog: boolean;
  respond(request: RepairRequest, coding: Coding): DonorResponse;
  stop(): Promise<void>;
}

export interface PeerLinkOptions extends Omit<PeerResponderOptions, "consensus" | "clock"> {
  readonly member: ReplicationOptions;
  readonly id: MemberId;
  readonly cluster: Cluster;
  readonly opened: OpenedStore;
  readonly context: InstallContext;
  readonly received: ReceivedStores;
  readonly guard: HistoryGuard;
  readonly donor: Donor;
  readonly capacity: () => Capacity;
  /** Wired after this: it sends through here. */
  readonly consensus: () => Consensus;
  readonly backupStanding: PeerHost["backupStanding"];
  readonly sponsor: PeerHost["sponsor"];
  /** The others say that this member was removed for good. */
  readonly onRemoved: () => void;
  readonly onCorruption: SnapshotExchangeOptions["onCorruption"];
}

/**
 * Connects to the other members over etcd's peer protocol: Raft messages, snapshots and queries.
 */
export class PeerLink implements Peers {
  /** For the peer port. */
  readonly handle: RequestListener;
  readonly check: PeerCheck;
  readonly #options: PeerLinkOptions;
  readonly #transport: MemberTransport;
  readonly #snapshots: SnapshotExchange;
  readonly #donor: Donor;
  /** Reused, because a leader keeps polling the members' versions. */
  readonly #kept = new KeptConnections();
  readonly #stopping = new AbortController();
  #responder: PeerResponder | undefined;

  constructor(options: PeerLinkOptions) {
    this.#options = options;
    const { member, id, cluster, consensus, guard, onRemoved } = options;
    setMaxListeners(0, this.#stopping.signal);
    const responder = () => {
      this.#responder ??= new PeerResponder({
        ...options,
        clock: member.clock,
        consensus: consensus(),
      });
      return this.#responder;
    };
    const { createTransport = (wiring) => new PeerTransport(wiring) } = member;
    this.#transport = createTransport({
      memberId: id,
      clusterId: cluster.id,
      ownPeerUrls: member.advertisePeerUrls,
      electionTimeoutMs: member.electionTimeoutMs,
      clock: member.clock,
      logger: member.logger,
      metrics: member.metrics,
      timeouts: member.peerTimeouts,
      ...takenForms(member.engine, options.context),
      ...(member.dialTls === undefined ? {} : { dialTls: member.dialTls }),
      host: {
        history: guard,
        step: (message) => this.#step(message),
        isRemoved: (other) => cluster.isRemoved(other),
        reportUnreachable: (other) => consensus().node.reportUnreachable(other),
        reportLost: (other) => consensus().succession.peerLost(other),
        keepsProposal: ({ entries }) => consensus().proposer.keeps(entries),
        awaitedEntries: ({ entries }) => consensus().proposer.awaitedOf(entries),
        reportSnapshot: (sent, arrived) => this.#snapshots.report(sent, arrived),
        receiveSnapshot: (message, db) => this.#snapshots.receiveDatabase(message, db),
        receiveStore: (message, store) => this.#snapshots.receiveStore(message, store),
        dropSnapshot: (message) => this.#snapshots.drop(message),
        donate: (request, coding) => this.#donor.respond(request, coding),
        capacity: options.capacity,
        backupStanding: options.backupStanding,
        sponsor: options.sponsor,
        onRemoved,
        onStranger: (stranger) => this.check.strangers.note(stranger),
        members: () => responder().members(),
        promote: (other, token) => responder().promote(other, token),
        hashKv: (revision, caller) => responder().hashKv(revision, caller),
        renewLeases: (leases) => responder().renewLeases(leases),
        leaseKeepAlive: (lease) => responder().leaseKeepAlive(lease),
        leaseTimeToLive: (lease, withKeys) => responder().leaseTimeToLive(lease, withKeys),
        downgradeEnabled: () => responder().downgradeEnabled(),
        version: () => responder().version(),
      },
    });
    this.handle = this.#transport.handle;
    this.#snapshots = new SnapshotExchange({ ...options, transport: this.#transport });
    this.#donor = options.donor;
    this.check = this.#wireCheck();
  }

  send(all: readonly Message[]): void {
    const messages = all.some(this.#isToRefused)
      ? all.filter((each) => !this.#isToRefused(each))
      : all;
    if (messages.some(isSnapshot)) {
      for (const message of messages) if (isSnapshot(message)) this.#snapshots.send(message);
      this.#transport.send(messages.filter((message) => !isSnapshot(message)));
    } else {
      this.#transport.send(messages);
    }
  }

  /** Exchanges histories with all members now. */
  probe(): void {
    this.#transport.probe();
  }

  needsLog(): boolean {
    return this.#snapshots.needsLog || this.#donor.needsLog;
  }

  isSnapshotAhead(id: MemberId): boolean {
    return this.#snapshots.isAheadFor(id);
  }

  connectedSinceMs(id: MemberId): number | undefined {
    return this.#options.guard.refuses(id) ? undefined : this.#transport.connectedSinceMs(id);
  }

  membersChanged(members: readonly ClusterMember[]): void {
    const others = members.filter(({ id }) => id !== this.#options.id);
    const known = new Set(this.#transport.stat().peers.map(({ id }) => id));
    for (const { id, peerUrls } of others) {
      if (known.delete(id)) this.#transport.updatePeer(id, peerUrls);
      else this.#transport.addPeer(id, peerUrls);
    }
    // Others that were dialed may be members by entries that are not applied yet.
    for (const id of known) if (this.#options.cluster.isRemoved(id)) this.#transport.removePeer(id);
  }

  connect(members: readonly Pick<ClusterMember, "id" | "peerUrls">[]): void {
    for (const { id, peerUrls } of members) this.#transport.addPeer(id, peerUrls);
  }

  async serverVersionOf(member: ClusterMember): Promise<string | undefined> {
    const { peerClient } = this.#options.member;
    const kept = this.#kept;
    const versions = await this.#ask(member.id, (at) => peerClient.getVersion({ ...at, kept }));
    return versions?.server;
  }

  /** See `PeerClient.getCapacity`; undefined if the member does not respond. */
  capacityOf(id: MemberId): Promise<Capacity | "untold" | undefined> {
    const { peerClient } = this.#options.member;
    return this.#ask(id, (at) => peerClient.getCapacity({ ...at, kept: this.#kept }));
  }

  /** See `PeerClient.getBackupStanding`; undefined if the member does not respond. */
  backupStandingOf(id: MemberId) {
    const { peerClient } = this.#options.member;
    return this.#ask(id, (at) => peerClient.getBackupStanding({ ...at, kept: this.#kept }));
  }

  async promoteAtLeader(
    id: MemberId,
    token: string | undefined,
  ): Promise<readonly ClusterMember[] | undefined> {
    const { peerClient } = this.#options.member;
    const leader = this.#options.consensus().node.leader;
    const response = await this.#ask(leader, (target) => peerClient.postPromote(target, id, token));
    switch (response?.kind) {
      case "promoted":
        return response.members;
      case "unknown-member":
        throw apiError("memberNotFound");
      case "not-a-learner":
        throw apiError("memberNotLearner");
      case "learner-not-ready":
        throw apiError("learnerNotReady");
      default:
        return undefined;
    }
  }

  async stop(): Promise<void> {
    this.#stopping.abort();
    this.#kept.close();
    await Promise.all([this.#transport.stop(), this.#donor.stop()]);
    this.#snapshots.stop();
  }

  #wireCheck(): PeerCheck {
    return new PeerCheck({
      ...this.#options,
      isConnected: (id) => this.connectedSinceMs(id) !== undefined,
      hasAllStreams: (id) =>
        this.#transport.stat().peers.some((peer) => peer.id === id && peer.hasAllStreams),
      signal: this.#stopping.signal,
    });
  }

  #step(message: Message): void {
    const isRefused = this.#options.guard.refuses(message.from);
    if (!isRefused) this.#options.consensus().step(message);
    if (!isSnapshot(message)) return;
    if (isRefused) this.#snapshots.drop(message);
    else this.#snapshots.stepped(message);
  }

  /** A snapshot still goes, since Raft waits for its outcome. Its receiver judges it. */
  readonly #isToRefused = (message: Message): boolean =>
    this.#options.guard.refuses(message.to) && !isSnapshot(message);

  /** Asks a member at each of its URLs; undefined when none responds. */
  async #ask<Result>(
    id: MemberId,
    question: (target: Target) => Promise<Result>,
  ): Promise<Result | undefined> {
    if (this.#options.guard.refuses(id)) return undefined;
    const timeoutMs = this.#options.consensus().requestTimeoutMs;
    for (const url of this.#options.cluster.member(id)?.peerUrls ?? []) {
      try {
        return await question({ url, timeoutMs, signal: this.#stopping.signal });
      } catch (error) {
        this.#options.member.logger.debug("a member did not answer", {
          "member-id": hexId(id),
          url,
          error: String(error),
        });
      }
    }
    return undefined;
  }
}

function takenForms(engine: FastEngine, context: InstallContext): TakenForms {
  return {
    // A non-persistent engine is rebuilt from the received db file at each start.
    takesRecords: engine.capabilities.persistent,
    takesCompressed: engine.takesCompressed,
    fileForm: fileFormOf(engine, context),
  };
}

/** Files that may hold compressed values go only to a directory whose version allows for them. */
function fileFormOf({ name, fileForm }: FastEngine, context: InstallContext): string | undefined {
  if (fileForm === undefined) return undefined;
  const mayBeCompressed = context.dataDir.storedEngine.version >= COMPRESSED_FORMAT_VERSION;
  return encodeURIComponent(`${name}-${fileForm}${mayBeCompressed ? "-zstd" : ""}`);
}

function isSnapshot(message: Message): boolean {
  return message.type === MessageType.Snap;
}
