import { hexId, type MemberId, messageOf } from "@kvorum/base";
import { type Message, MessageType } from "@kvorum/raft";
import type { Logger } from "../../shared/observe/logger.ts";
import { messageToBytes, sizeMessage } from "./codec/message-codec.ts";
import { KeptConnections } from "./http/dialer.ts";
import { callPeer, type PeerResponse } from "./http/http-call.ts";
import { headerOf, type LocalIdentity, preconditionText } from "./http/peer-headers.ts";
import { type PeerRoute, routeHeaders } from "./http/peer-route.ts";
import { peerLimits } from "./limits.ts";
import { PeerError } from "./peer-error.ts";
import type { PeerHost } from "./peer-host.ts";

export interface PipelineOptions extends PeerRoute {
  readonly host: PeerHost;
}

/** Posts messages one by one while there is no stream; few at once, with a short queue. */
export class Pipeline {
  readonly #options: PipelineOptions;
  readonly #kept = new KeptConnections();
  #queue: Message[] = [];
  #queueBytes = 0;
  #posts = 0;

  constructor(options: PipelineOptions) {
    this.#options = options;
  }

  /** False when the queue is full. Whether it arrived is reported to the host. */
  add(message: Message): boolean {
    if (this.#options.signal.aborted) return false;
    if (this.#posts < peerLimits.pipelinePostsMax) {
      this.#posts++;
      void this.#work(message);
      return true;
    }
    if (this.#replaceHeartbeat(message)) return true;
    if (this.#queue.length >= peerLimits.pipelineQueueMessagesMax) return false;
    if (this.#queueBytes >= peerLimits.pipelineQueueBytesMax) return false;
    this.#queueBytes += sizeMessage(message).bytes;
    this.#queue.push(message);
    return true;
  }

  /** Drops what waits and ends the posts under way. */
  stop(): void {
    this.#queue = [];
    this.#queueBytes = 0;
    this.#kept.close();
  }

  /**
   * A new heartbeat supersedes one that is still queued. A starting member accepts connections
   * seconds before it serves them. It would otherwise respond to every heartbeat from that time,
   * each response would make the leader resend the missing entries, and the member's
   * acknowledgement would queue behind all of that.
   */
  #replaceHeartbeat(message: Message): boolean {
    if (message.type !== MessageType.Heartbeat) return false;
    const waiting = this.#queue.findIndex(({ type }) => type === MessageType.Heartbeat);
    if (waiting === -1) return false;
    this.#queueBytes += sizeMessage(message).bytes - sizeMessage(this.#queue[waiting]!).bytes;
    this.#queue[waiting] = message;
    return true;
  }

  async #work(first: Message): Promise<void> {
    let message: Message | undefined = first;
    while (message !== undefined) {
      await this.#send(message);
      message = this.#queue.shift();
      if (message !== undefined) this.#queueBytes -= sizeMessage(message).bytes;
    }
    this.#posts--;
  }

  async #send(message: Message): Promise<void> {
    const { host, peerId, status, cells, signal } = this.#options;
    const isSnapshot = message.type === MessageType.Snap;
    const body = messageToBytes(message);
    const failure = await this.#post(body);
    if (signal.aborted) return;
    if (failure === undefined) {
      status.activate();
      cells.sentBytes.value += body.length;
      if (isSnapshot) host.reportSnapshot(message, true);
      return;
    }
    // A post may fail long after the streams came up; nothing would then reactivate the peer.
    if (!this.#options.hasStreams())
      status.deactivate({ source: "pipeline", action: "write", reason: failure.message });
    cells.sendFailures.value++;
    host.reportUnreachable(peerId);
    if (isSnapshot) host.reportSnapshot(message, false);
    if (failure.code === "REMOVED") host.onRemoved();
  }

  async #post(body: Uint8Array): Promise<PeerError | undefined> {
    const { dialer, clock, local, peerId, picker, signal, logger } = this.#options;
    const url = picker.pick();
    if (url === undefined) return new PeerError("UNREACHABLE", "the peer has no URL");
    try {
      const response = await callPeer(
        { dialer, clock },
        {
          url,
          path: "/raft",
          method: "POST",
          headers: { ...routeHeaders(this.#options), "Content-Type": "application/protobuf" },
          signal,
          kept: this.#kept,
          body,
          timeoutMs: peerLimits.pipelineTimeoutMs,
          responseBytesMax: peerLimits.responseBytesMax,
        },
      );
      const refusal = refusalOf(response, `${url}/raft`);
      if (refusal === undefined) return undefined;
      logRefusal(refusal, { response, logger, local, peerId });
      picker.markUnreachable(url);
      return refusal;
    } catch (error) {
      picker.markUnreachable(url);
      return error instanceof PeerError ? error : new PeerError("UNREACHABLE", messageOf(error));
    }
  }
}

/** What a peer's response to a post means; undefined: it took the message. */
export function refusalOf({ status, body }: PeerResponse, address: string): PeerError | undefined {
  if (status === 204) return undefined;
  if (status === 403) {
    const removed = "the member has been permanently removed from the cluster";
    return new PeerError("REMOVED", removed, { status });
  }
  const text = body.toString("utf8").trimEnd();
  if (status !== 412) {
    const message = `unexpected http status ${status} while posting to ${JSON.stringify(address)}`;
    return new PeerError("REFUSED", message, { status });
  }
  return new PeerError("REFUSED", preconditionText(text), { status });
}

/** The lines that say why a whole cluster refuses a member. */
export function logRefusal(
  refusal: PeerError,
  context: {
    readonly response: PeerResponse;
    readonly logger: Logger;
    readonly local: LocalIdentity;
    readonly peerId: MemberId;
  },
): void {
  const { response, logger, local, peerId } = context;
  const fields = { "remote-peer-id": hexId(peerId) };
  if (refusal.message === "incompatible version") {
    logger.error("request sent was ignored by peer", fields);
  } else if (refusal.message === "cluster ID mismatch") {
    logger.error("request sent was ignored due to cluster ID mismatch", {
      ...fields,
      "remote-peer-cluster-id": headerOf(response.headers, "x-etcd-cluster-id"),
      "local-member-cluster-id": hexId(local.clusterId),
    });
  }
}
