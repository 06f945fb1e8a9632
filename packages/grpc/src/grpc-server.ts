import type { Socket } from "node:net";
import type { Clock } from "@kvorum/base";
import { Connection } from "./connection/connection.ts";
import type { KeepaliveOptions } from "./connection/keepalive.ts";
import { ReadScheduler } from "./connection/read-scheduler.ts";
import { UploadBudget } from "./flow-control/uploads/upload-budget.ts";
import { WindowGrants } from "./flow-control/uploads/window-grants.ts";
import type { Http2Error } from "./http2/http2-error.ts";
import { ChunkPool } from "./http2/output.ts";
import type { Http2Handler } from "./http2-exchange.ts";
import { defaultLimits, type TransportLimits } from "./limits.ts";
import { MethodResolver } from "./method-resolver.ts";
import { StalledReaders } from "./send/stalled-readers.ts";
import type { Flushable, ServerContext, TransportCounters } from "./server-context.ts";
import { DeadlineWheel } from "./stream/deadline-wheel.ts";
import { type OnRequestsSpent, RequestBudget } from "./stream/request-budget.ts";
import type { Method, MethodTable, Peer, TransportStat } from "./types.ts";

export interface GrpcServerOptions {
  readonly methods: MethodTable;
  readonly clock: Clock;
  /** Longest request message, also after inflating; etcd: --max-request-bytes + 512 KiB. */
  readonly maxReceiveMessageBytes: number;
  /** Announced to clients, unless `openStreamsMax` is less, as it is by default. */
  readonly concurrentStreamsMax?: number;
  /** Default: 5 s, 2 h, 20 s as etcd's. An interval of 0 sends no pings. */
  readonly keepalive?: Partial<KeepaliveOptions>;
  /** Bytes queued for a slow client on one stream before its call fails. Default 16 MiB. */
  readonly streamQueueBytesMax?: number;
  /** Called for a path that is not in `methods`, once per header block. */
  readonly onUnknownMethod?: (path: string) => Method | undefined;
  /** A client broke the protocol or a limit and its connection is being closed. For logs. */
  readonly onError?: (peer: Peer, error: Http2Error) => void;
  /** Open requests have used up their memory. For logs; called at most once a minute. */
  readonly onRequestsSpent?: OnRequestsSpent;
  /** The connection is gone; every call on it was cancelled before. */
  readonly onClose?: (peer: Peer) => void;
  readonly limits?: Partial<TransportLimits>;
}

/** The defaults of etcd's flags of the same names. */
const DEFAULT_KEEPALIVE: KeepaliveOptions = {
  minTimeMs: 5_000,
  intervalMs: 2 * 60 * 60 * 1000,
  timeoutMs: 20_000,
};
const DEFAULT_CONCURRENT_STREAMS = 0xffff_ffff;
const DEFAULT_STREAM_QUEUE_BYTES = 16 * 1024 * 1024;

/**
 * A gRPC server over HTTP/2 (RFC 9113). It does not listen. The caller accepts a connection,
 * detects HTTP/2 (by ALPN or `sniffProtocol`) and hands the socket over.
 */
export class GrpcServer {
  readonly #context: ServerContext;
  readonly #counters: TransportCounters = { receivedBytes: 0, sentBytes: 0 };
  readonly #connections = new Set<Connection>();
  readonly #onClose: ((peer: Peer) => void) | undefined;
  /** Connections that have output to flush in this turn. */
  #dirty: Flushable[] = [];
  #whenDrained: (() => void)[] = [];
  #isDraining = false;

  constructor(options: GrpcServerOptions) {
    const limits = { ...defaultLimits, ...options.limits };
    const queued = { bytes: 0, heldBytes: 0 };
    this.#onClose = options.onClose;
    this.#context = {
      clock: options.clock,
      limits,
      resolver: new MethodResolver(options.methods, options.onUnknownMethod),
      wheel: new DeadlineWheel(options.clock, limits.deadlineSlotMs),
      pool: new ChunkPool(limits.outputChunkBytes),
      readScheduler: new ReadScheduler(options.clock, limits),
      uploadBudget: new UploadBudget(options.clock, limits.uploadsBytesMax),
      windowGrants: new WindowGrants(Math.ceil(limits.uploadsBytesMax / limits.wideWindowBytes)),
      counters: this.#counters,
      requestBudget: new RequestBudget(
        limits.requestsBytesMax,
        options.clock,
        options.onRequestsSpent,
      ),
      queued,
      stalledReaders: new StalledReaders({
        clock: options.clock,
        isFull: () => queued.bytes > limits.unreadBytesMax,
        responses: () => [...this.#connections].flatMap(({ streams }) => [...streams.values()]),
        onChecked: () => {
          for (const { sendBudget } of this.#connections) sendBudget.check(0);
        },
      }),
      keepalive: { ...DEFAULT_KEEPALIVE, ...options.keepalive },
      maxReceiveMessageBytes: options.maxReceiveMessageBytes,
      concurrentStreamsMax: options.concurrentStreamsMax ?? DEFAULT_CONCURRENT_STREAMS,
      streamQueueBytesMax: options.streamQueueBytesMax ?? DEFAULT_STREAM_QUEUE_BYTES,
      onError: options.onError,
      schedule: (connection) => this.#schedule(connection),
      onClosed: (connection) => this.#onConnectionClosed(connection),
    };
  }

  /**
   * Takes over a connection. Calls begin after this returns, so the peer's `state` may be set first.
   * @param head bytes that were read from the socket already
   * @param onHttp2Request serves this connection's requests that are not gRPC; without it they
   *   get 415
   */
  handle(socket: Socket, head?: Buffer, onHttp2Request?: Http2Handler): Peer {
    if (head !== undefined && head.length > 0) socket.unshift(head);
    const connection = new Connection(socket, this.#context, onHttp2Request);
    this.#connections.add(connection);
    if (socket.destroyed) connection.destroy();
    else if (this.#isDraining) connection.drain();
    return connection.peer;
  }

  /**
   * Tells every client to go away, lets the open calls finish, and resolves when the last connection
   * is closed. Streams that never end by themselves must be ended by their handlers, or `close` be
   * called.
   */
  drain(): Promise<void> {
    this.#isDraining = true;
    for (const connection of this.#connections) connection.drain();
    if (this.#connections.size === 0) return Promise.resolve();
    return new Promise((resolve) => this.#whenDrained.push(resolve));
  }

  /** Closes every connection at once; open calls are cancelled. */
  close(): void {
    this.#isDraining = true;
    for (const connection of [...this.#connections]) connection.destroy();
    this.#context.wheel.close();
  }

  stat(): TransportStat {
    return { connections: this.#connections.size, ...this.#counters };
  }

  /** What the connections hold of the budgets that they share. */
  usedBytes(): Readonly<Record<"requests" | "responses" | "uploads" | "socketBacklog", number>> {
    const { requestBudget, queued, uploadBudget, readScheduler } = this.#context;
    return {
      requests: requestBudget.usedBytes,
      responses: queued.bytes,
      uploads: uploadBudget.usedBytes,
      socketBacklog: readScheduler.heldBytes,
    };
  }

  #schedule(connection: Flushable): void {
    if (this.#dirty.push(connection) === 1) this.#context.clock.soon(() => this.#flushAll());
  }

  /**
   * Flushes this turn's responses on every connection. Queued data is written up to a budget of
   * `turnBytesMax`; connections that miss out go first in the next turn.
   */
  #flushAll(): void {
    const dirty = this.#dirty;
    this.#dirty = [];
    let budgetLeft = this.#context.limits.turnBytesMax;
    let served = -1;
    for (const connection of dirty) {
      budgetLeft -= connection.flush(budgetLeft > 0);
      if (budgetLeft <= 0 && served < 0) served = this.#dirty.length;
    }
    if (served <= 0) return;
    this.#dirty = this.#dirty.slice(served).concat(this.#dirty.slice(0, served));
  }

  #onConnectionClosed(closed: Flushable): void {
    const connection = closed as Connection;
    if (!this.#connections.delete(connection)) return;
    this.#onClose?.(connection.peer);
    if (!this.#isDraining || this.#connections.size > 0) return;
    const whenDrained = this.#whenDrained;
    this.#whenDrained = [];
    for (const resolve of whenDrained) resolve();
  }
}
