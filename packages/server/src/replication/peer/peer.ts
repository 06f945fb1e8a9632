import { setMaxListeners } from "node:events";
import type { ServerResponse } from "node:http";
import type { Coding } from "@kvorum/backends/recordstream";
import { type Clock, hexId, type MemberId } from "@kvorum/base";
import { type Message, MessageType, messageName } from "@kvorum/raft";
import type { Logger } from "../../shared/observe/logger.ts";
import type { EntriesEncoder } from "./codec/entries-encoder.ts";
import type { StreamKind } from "./codec/stream-codec.ts";
import type { Dialer } from "./http/dialer.ts";
import { headerOf, type LocalIdentity } from "./http/peer-headers.ts";
import { UrlPicker } from "./http/url-picker.ts";
import { peerLimits } from "./limits.ts";
import type { PeerHost } from "./peer-host.ts";
import type { PeerCells } from "./peer-metrics.ts";
import { PeerStatus } from "./peer-status.ts";
import { Pipeline } from "./pipeline.ts";
import { Prober } from "./prober.ts";
import { type SnapshotContent, sendSnapshot } from "./snapshot/send-snapshot.ts";
import type { SnapshotForm } from "./snapshot/snapshot-form.ts";
import {
  NumberedProposals,
  ProposalReceipts,
  RECEIPT_HEADER,
} from "./stream/numbered-proposals.ts";
import { StreamReader } from "./stream/stream-reader.ts";
import type { StreamTimeouts } from "./stream/stream-timeouts.ts";
import { StreamWriter } from "./stream/stream-writer.ts";

/** What all peers of a transport share. */
export interface PeerContext {
  readonly local: LocalIdentity;
  readonly dialer: Dialer;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly host: PeerHost;
  readonly entries: EntriesEncoder;
  readonly timeouts: StreamTimeouts;
  /** A message came in over a stream. */
  readonly deliver: (message: Message) => void;
}

export interface PeerOptions {
  readonly id: MemberId;
  readonly urls: readonly string[];
  readonly cells: PeerCells;
  readonly context: PeerContext;
}

/**
 * One other member: the streams to and from it, posts, snapshots and probes. Until `start` it is a
 * "remote", which is reached by posts only. A remote is known only from its requests, or from the
 * member list of a cluster that is being joined.
 */
export class Peer {
  readonly id: MemberId;
  readonly status: PeerStatus;
  readonly receipts = new ProposalReceipts();
  /** What its last request said of the snapshots that it takes. */
  snapshotForm: SnapshotForm = "database";
  snapshotCoding: Coding = "zstd";
  readonly #options: PeerOptions;
  readonly #picker: UrlPicker;
  readonly #abort = new AbortController();
  readonly #pipeline: Pipeline;
  readonly #writers: Readonly<Record<StreamKind, StreamWriter>>;
  readonly #proposals: NumberedProposals;
  #readers: readonly StreamReader[] = [];
  #prober: Prober | undefined;
  /** Whether a stream has stood since the host was last told that the peer is lost. */
  #hadStream = false;

  constructor(options: PeerOptions) {
    const { id, urls, cells, context } = options;
    const { local, clock, logger, host } = context;
    this.id = id;
    this.#options = options;
    this.#picker = new UrlPicker(urls);
    this.status = new PeerStatus({ id, clock, logger, cells });
    const { signal } = this.#abort;
    // Every request under way listens: posts, snapshots, streams and a probe.
    setMaxListeners(peerLimits.pipelinePostsMax + peerLimits.snapshotsInFlightMax + 8, signal);
    const shared = this.#shared();
    this.#pipeline = new Pipeline({ ...shared, signal });
    const onLost = () => host.reportUnreachable(id);
    const writer = (kind: StreamKind) =>
      new StreamWriter({ ...shared, kind, localId: local.memberId, onLost });
    this.#writers = { msgapp: writer("msgapp"), message: writer("message") };
    this.#proposals = new NumberedProposals(host);
  }

  /**
   * Makes the peer a member with these URLs: starts streams in both directions, and probes. Earlier
   * posts are still delivered, because a leader waits for a joining member's acknowledgements.
   */
  start(urls: readonly string[]): void {
    const { signal } = this.#abort;
    const { receipts } = this;
    const onRemoved = () => this.#options.context.host.onRemoved();
    if (!this.#picker.has(urls)) this.#picker.update(urls);
    this.#startProber(urls);
    this.#readers = (["msgapp", "message"] as const).map(
      (kind) => new StreamReader({ ...this.#shared(), kind, signal, receipts, onRemoved }),
    );
    for (const reader of this.#readers) reader.start();
  }

  /** Both streams to the peer and both from it stand. */
  get hasAllStreams(): boolean {
    const { msgapp, message } = this.#writers;
    const isReading = this.#readers.every((reader) => reader.isEstablished);
    return msgapp.isWorking && message.isWorking && isReading;
  }

  /** Bytes written to streams that their sockets have not taken. */
  get bytesPending(): number {
    return this.#writers.msgapp.bytesPending + this.#writers.message.bytesPending;
  }

  /** @returns whether they are other ones than before */
  update(urls: readonly string[]): boolean {
    if (this.#picker.has(urls)) return false;
    this.#picker.update(urls);
    this.#startProber(urls);
    return true;
  }

  /** The peer has asked for a stream. */
  attach(kind: StreamKind, response: ServerResponse): void {
    const writer = this.#writers[kind];
    if (!writer.attach(response) || kind !== "message") return;
    const receipt = headerOf(response.req.headers, RECEIPT_HEADER);
    for (const again of this.#proposals.resume(receipt)) if (!writer.add(again)) this.#drop(again);
    writer.flush();
  }

  /** Takes a message; it leaves with the next `flush`. What can't be taken is reported as lost. */
  add(message: Message): void {
    if (!this.#admit(this.#proposals.number(message))) this.#drop(message);
  }

  flush(): void {
    this.#writers.msgapp.flush();
    this.#writers.message.flush();
  }

  /** Settles when the snapshot has arrived or failed, which the host was told. */
  sendSnapshot(message: Message, content: SnapshotContent): Promise<void> {
    return sendSnapshot({ ...this.#shared(), signal: this.#abort.signal }, message, content);
  }

  probe(): void {
    this.#prober?.askNow();
  }

  beat(): void {
    this.#writers.msgapp.beat();
    this.#writers.message.beat();
  }

  /** Ends connections that stand still, and lets go of settled proposals. */
  check(nowMs: number): void {
    this.#proposals.trim();
    this.#writers.msgapp.checkProgress(nowMs);
    this.#writers.message.checkProgress(nowMs);
    for (const reader of this.#readers) reader.checkSilence(nowMs);
  }

  stop(): void {
    this.#prober?.stop();
    for (const reader of this.#readers) reader.stop();
    this.#writers.msgapp.stop();
    this.#writers.message.stop();
    this.#pipeline.stop();
    this.#abort.abort();
    this.status.end();
  }

  #admit(message: Message): boolean {
    const { msgapp, message: general } = this.#writers;
    if (message.type === MessageType.Snap) return this.#pipeline.add(message);
    if (message.type === MessageType.App && msgapp.isWorking) return msgapp.add(message);
    if (general.isWorking) return general.add(message);
    return this.#pipeline.add(message);
  }

  #drop(message: Message): void {
    const { cells, context } = this.#options;
    cells.sendFailures.value++;
    const text = "dropped internal Raft message since sending buffer is full";
    if (!context.logger.drops?.("warn", text)) {
      context.logger.warn(text, {
        "message-type": messageName(message.type),
        "local-member-id": hexId(context.local.memberId),
        from: hexId(message.from),
        "remote-peer-id": hexId(this.id),
        "remote-peer-active": this.status.isActive,
      });
    }
    context.host.reportUnreachable(this.id);
    if (message.type === MessageType.Snap) context.host.reportSnapshot(message, false);
  }

  #shared() {
    const { context, cells } = this.#options;
    const { id: peerId, status } = this;
    const hasStreams = () => this.hasAllStreams;
    const onChange = () => this.#streamsChanged();
    const { history } = context.host;
    const picker = this.#picker;
    return { ...context, history, peerId, picker, status, cells, hasStreams, onChange };
  }

  /** A peer that holds any stream is alive, even if a firewall rejects the dials to it. */
  #streamsChanged(): void {
    const { msgapp, message } = this.#writers;
    const readers = this.#readers;
    if (msgapp.isWorking || message.isWorking || readers.some((one) => one.isEstablished)) {
      this.#hadStream = true;
    } else if (this.#hadStream && readers.some((one) => one.isUnanswered)) {
      this.#hadStream = false;
      this.#options.context.host.reportLost(this.id);
    }
  }

  #startProber(urls: readonly string[]): void {
    this.#prober?.stop();
    const { signal } = this.#abort;
    this.#prober = new Prober({ ...this.#shared(), urls, signal });
  }
}
