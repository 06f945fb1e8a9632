import type { RequestListener } from "node:http";
import type { Coding } from "@kvorum/backends/recordstream";
import { type Clock, type ClusterId, hexId, type MemberId, type Timer } from "@kvorum/base";
import { isLocalType, type Message } from "@kvorum/raft";
import type { Logger } from "../../shared/observe/logger.ts";
import type { DialTls } from "../../shared/tls/dial-tls.ts";
import { EntriesEncoder } from "./codec/entries-encoder.ts";
import { Dialer } from "./http/dialer.ts";
import { createPeerHandler } from "./http/peer-handler.ts";
import type { LocalIdentity } from "./http/peer-headers.ts";
import { peerLimits } from "./limits.ts";
import { Peer, type PeerContext } from "./peer.ts";
import type { PeerHost } from "./peer-host.ts";
import { cellsOf, createUnreadMetrics, type PeerMetrics } from "./peer-metrics.ts";
import type { SnapshotContent } from "./snapshot/send-snapshot.ts";
import type { SnapshotForm } from "./snapshot/snapshot-form.ts";
import {
  defaultStreamTimeouts,
  linkHeartbeatMs,
  type StreamTimeouts,
} from "./stream/stream-timeouts.ts";

export interface PeerTransportOptions {
  readonly memberId: MemberId;
  readonly clusterId: ClusterId;
  /** Advertised to the others, so that they can call back before they know this member. */
  readonly ownPeerUrls: readonly string[];
  readonly electionTimeoutMs: number;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Undefined: nothing is counted. */
  readonly metrics?: PeerMetrics;
  /** For peers with https URLs. */
  readonly dialTls?: DialTls;
  /** Undefined: etcd's defaults. */
  readonly timeouts?: StreamTimeouts | undefined;
  readonly host: PeerHost;
  /** The others may send their snapshots as records. Default false. */
  readonly takesRecords?: boolean;
  /** See `TakenForms`. */
  readonly takesCompressed?: boolean | undefined;
  /** Members with the same file form may send each other their engine's files as snapshots. */
  readonly fileForm?: string | undefined;
}

export interface PeerStat {
  readonly id: MemberId;
  /** On the clock's `nowMs` scale; undefined while out of touch. */
  readonly activeSinceMs: number | undefined;
  readonly hasAllStreams: boolean;
  /** Written to streams, and not yet taken by their sockets. */
  readonly bytesPending: number;
}

export interface PeerTransportStat {
  readonly peers: readonly PeerStat[];
  readonly remotes: readonly MemberId[];
  readonly snapshotsSending: number;
}

/**
 * The traffic between this member and the others, in etcd's protocol. Each member opens two streams
 * to every other member, one for appends and one for everything else. The member that was dialed is
 * the one that sends:
 *
 *   A --GET /raft/stream/msgapp/A---> B      B then writes appends to A, in codec "msgappv2"
 *   A --GET /raft/stream/message/A--> B      B writes everything else to A
 *   B --the same two----------------> A
 *   A --POST /raft------------------> B      one message, while A has no stream to write on
 *   A --POST /raft/snapshot---------> B      a snapshot with its db file
 *   A --POST /raft/snapshot/records-> B      a snapshot with its records, if B's requests say that it
 *                                            takes them; members of Kvorum do
 *   A --POST /raft/snapshot/files---> B      a snapshot with its engine's files, likewise
 *   A --POST /members/repair--------> B      asks for B's store; see `repair-codec.ts`
 *
 * The source is etcd's rafthttp.
 */
export class PeerTransport {
  /** For the peer port's HTTP/1.1 server. */
  readonly handle: RequestListener;
  readonly #options: PeerTransportOptions;
  readonly #metrics: PeerMetrics;
  readonly #context: PeerContext;
  readonly #peers = new Map<MemberId, Peer>();
  readonly #remotes = new Map<MemberId, Peer>();
  /** Peers with messages that have not been flushed. */
  readonly #touched: Peer[] = [];
  readonly #timers: readonly Timer[];
  readonly #snapshots = new Set<Promise<void>>();
  /** When streams were looked at last. */
  #checkedMs: number;
  #isStopped = false;

  constructor(options: PeerTransportOptions) {
    const { memberId, clusterId, ownPeerUrls, clock, logger, host, electionTimeoutMs } = options;
    const { timeouts = defaultStreamTimeouts } = options;
    const { takesRecords = false, takesCompressed, fileForm } = options;
    const forms = { takesRecords, takesCompressed, fileForm };
    const local: LocalIdentity = { memberId, clusterId, ownPeerUrls, ...forms };
    const dialTimeoutMs = peerLimits.dialTimeoutBaseMs + electionTimeoutMs;
    const dialer = new Dialer({ tls: options.dialTls, clock, dialTimeoutMs });
    const entries = new EntriesEncoder();
    this.#options = options;
    this.#metrics = options.metrics ?? createUnreadMetrics();
    // etcd counts a member among the peers it knows.
    this.#metrics.labelled.knownPeers.cell(hexId(memberId), hexId(memberId)).value = 1;
    const deliver = (message: Message) => this.#deliver(message);
    this.#context = { local, dialer, clock, logger, host, entries, timeouts, deliver };
    this.handle = createPeerHandler({
      local,
      clock,
      logger,
      host,
      metrics: this.#metrics,
      isStopped: () => this.#isStopped,
      snapshots: { receiving: 0 },
      step: (message) => this.#step(message),
      isPeer: (id) => this.#peers.has(id),
      hasPeers: () => this.#peers.size > 0,
      attach: (id, kind, response) => this.#peers.get(id)?.attach(kind, response),
      addRemote: (id, urls) => this.addRemote(id, urls),
      noteForm: (id, form, coding) => {
        const peer = this.#peers.get(id) ?? this.#remotes.get(id);
        if (peer === undefined) return;
        peer.snapshotForm = form;
        peer.snapshotCoding = coding;
      },
    });
    this.#checkedMs = clock.nowMs();
    this.#timers = [
      clock.every(linkHeartbeatMs(timeouts), () => {
        for (const peer of this.#peers.values()) peer.beat();
        entries.forget();
      }),
      clock.every(peerLimits.streamCheckMs, () => this.#checkStreams()),
    ];
  }

  /** Connects to a member. Does nothing when it is known already. */
  addPeer(id: MemberId, urls: readonly string[]): void {
    if (this.#isStopped || this.#peers.has(id) || id === this.#options.memberId) return;
    const { logger, memberId } = this.#options;
    const cells = cellsOf(this.#metrics, memberId, id);
    cells.known.value = 1;
    const remote = this.#remotes.get(id);
    this.#remotes.delete(id);
    const peer = remote ?? new Peer({ id, urls, cells, context: this.#context });
    this.#peers.set(id, peer);
    peer.start(urls);
    logger.info("added remote peer", { ...this.#idsOf(id), "remote-peer-urls": urls });
  }

  /**
   * Allows sending, by POST only, to a member that is not yet known as one: it calls before its
   * addition has been applied here.
   */
  addRemote(id: MemberId, urls: readonly string[]): void {
    const isKnown = this.#peers.has(id) || this.#remotes.has(id);
    if (this.#isStopped || isKnown || id === this.#options.memberId) return;
    const { logger, memberId } = this.#options;
    if (this.#remotes.size >= peerLimits.remotesMax) {
      logger.warn("ignored a remote peer, there are too many", this.#idsOf(id));
      return;
    }
    const cells = cellsOf(this.#metrics, memberId, id);
    this.#remotes.set(id, new Peer({ id, urls, cells, context: this.#context }));
    logger.info("added new remote peer", { ...this.#idsOf(id), "remote-peer-urls": urls });
  }

  /** The member may have new URLs; connections that stand stay. */
  updatePeer(id: MemberId, urls: readonly string[]): void {
    const peer = this.#peers.get(id);
    if (peer === undefined || !peer.update(urls)) return;
    this.#options.logger.info("updated remote peer", {
      "local-member-id": hexId(this.#options.memberId),
      "updated-remote-peer-id": hexId(id),
      "updated-remote-peer-urls": urls,
    });
  }

  removePeer(id: MemberId): void {
    const { logger, memberId } = this.#options;
    const peer = this.#peers.get(id);
    this.#remotes.get(id)?.stop();
    this.#remotes.delete(id);
    const fields = {
      "local-member-id": hexId(memberId),
      "removed-remote-peer-id": hexId(id),
    };
    if (peer === undefined) {
      logger.warn("skipped removing already removed peer", fields);
      return;
    }
    this.#peers.delete(id);
    peer.stop();
    cellsOf(this.#metrics, memberId, id).known.value = 0;
    logger.info("removed remote peer", fields);
  }

  /**
   * Sends messages to the members they are addressed to, in order; those of one call to one member
   * leave in one write. Never waits: what can't be taken is dropped, and reported as unreachable.
   * Messages and their bytes may not change afterwards.
   */
  send(messages: readonly Message[]): void {
    if (this.#isStopped) return;
    const touched = this.#touched;
    for (let i = 0; i < messages.length; i++) {
      const message = messages[i]!;
      const peer = this.#peers.get(message.to) ?? this.#remotes.get(message.to);
      // Messages that raft has cancelled have no recipient.
      if (peer === undefined) continue;
      peer.add(message);
      if (!touched.includes(peer)) touched.push(peer);
    }
    for (let i = 0; i < touched.length; i++) touched[i]!.flush();
    touched.length = 0;
  }

  /** Probes all members now, instead of at their next turn. */
  probe(): void {
    for (const peer of this.#peers.values()) peer.probe();
  }

  /** The fastest snapshot form that `id` accepts from this member, going by its last request. */
  snapshotForm(id: MemberId): SnapshotForm {
    return this.#peers.get(id)?.snapshotForm ?? "database";
  }

  /** Like `snapshotForm`, for the compression of records. */
  snapshotCoding(id: MemberId): Coding {
    return this.#peers.get(id)?.snapshotCoding ?? "zstd";
  }

  /**
   * Streams a snapshot to `message.to`. Its outcome goes to `host.reportSnapshot`; `content.close` is
   * called in any case.
   */
  sendSnapshot(message: Message, content: SnapshotContent): void {
    const peer = this.#peers.get(message.to);
    const isFull = this.#snapshots.size >= peerLimits.snapshotsInFlightMax;
    if (this.#isStopped || peer === undefined || isFull) {
      content.close();
      this.#options.host.reportSnapshot(message, false);
      return;
    }
    const sending = peer.sendSnapshot(message, content);
    this.#snapshots.add(sending);
    void sending.finally(() => this.#snapshots.delete(sending));
  }

  /** On the clock's `nowMs` scale; undefined while `id` is out of touch, or no member. */
  connectedSinceMs(id: MemberId): number | undefined {
    return this.#peers.get(id)?.status.activeSinceMs;
  }

  /** Since when `id` has been reachable, even if it refuses requests. A restart changes it. */
  respondingSinceMs(id: MemberId): number | undefined {
    return this.#peers.get(id)?.status.respondingSinceMs;
  }

  stat(): PeerTransportStat {
    const peers = [...this.#peers.values()].map((peer) => ({
      id: peer.id,
      activeSinceMs: peer.status.activeSinceMs,
      hasAllStreams: peer.hasAllStreams,
      bytesPending: peer.bytesPending,
    }));
    return { peers, remotes: [...this.#remotes.keys()], snapshotsSending: this.#snapshots.size };
  }

  /** Ends every connection; resolves when no snapshot is being read any more. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const timer of this.#timers) timer.clear();
    for (const peer of [...this.#peers.values(), ...this.#remotes.values()]) peer.stop();
    this.#peers.clear();
    this.#remotes.clear();
    await Promise.allSettled(this.#snapshots);
  }

  /** Ends streams that stand still. */
  #checkStreams(): void {
    const nowMs = this.#options.clock.nowMs();
    const passedMs = nowMs - this.#checkedMs;
    this.#checkedMs = nowMs;
    // This process itself was stalled: first read the heartbeats waiting in the sockets.
    if (passedMs > 2 * peerLimits.streamCheckMs) return;
    for (const peer of this.#peers.values()) peer.check(nowMs);
  }

  #deliver(message: Message): void {
    const { host, memberId } = this.#options;
    if (this.#isStopped || message.to !== memberId || isLocalType(message.type)) return;
    if (!host.isRemoved(message.from)) this.#step(message);
  }

  #step(message: Message): void {
    const isRepeated = this.#peers.get(message.from)?.receipts.admits(message) === false;
    if (!isRepeated) this.#options.host.step(message);
  }

  #idsOf(id: MemberId) {
    return {
      "local-member-id": hexId(this.#options.memberId),
      "remote-peer-id": hexId(id),
    };
  }
}
