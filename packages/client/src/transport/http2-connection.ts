import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  constants,
  type OutgoingHttpHeaders,
  type Settings,
} from "node:http2";
import type { Socket } from "node:net";
import type { Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { type ClientError, unconnectedError } from "../client-error.ts";
import { limits } from "../limits.ts";
import { droppedError, formatTimeout } from "./call-status.ts";
import type { CallStream, Carrier, StreamOwner } from "./carrier.ts";
import { type Dialed, startSilenceTimer } from "./dial.ts";
import { Http2Stream, type StreamConnection } from "./http2-stream.ts";

export interface Http2ConnectionOptions {
  /** The value of `:authority`. */
  readonly authority: string;
  /** The ping interval. */
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
  /** How long the dial took. */
  readonly dialMs: number;
  /** The server has complained, as it does of pings below its `--grpc-keepalive-min-time`. */
  readonly onTooManyPings: () => void;
  /** A call has ended, a check has failed, or the server has sent settings or a GOAWAY. */
  readonly onChange: () => void;
  /** The server has passed the check of `checkIfIdle`. */
  readonly onChecked: () => void;
  readonly onClosed: () => void;
}

/**
 * An established HTTP/2 connection. While it has calls, it keeps the process alive and pings the
 * server. Without calls it does neither: servers close a connection that pings without a call.
 */
export class Http2Connection implements Carrier, StreamConnection {
  readonly #session: ClientHttp2Session;
  readonly #socket: Socket;
  readonly #options: Http2ConnectionOptions;
  readonly #calls = new Set<StreamOwner>();
  #streamsMax: number;
  #callsLeft: number = limits.callsPerConnectionMax;
  #resetsLeft: number = limits.resetsPerConnectionMax;
  /** Those of `#calls` that are not bidirectional. A watch alone leaves a connection idle. */
  #requestCount = 0;
  /** When the server last ended a call or passed a check, on the machine's monotonic clock. */
  #heardMs = nodeClock.nowMs();
  /** Runs during a check. */
  #checkTimer: Timer | undefined;
  #hasFailedCheck = false;
  /** Waits for the next ping, for its acknowledgement, or for the end of an idle connection. */
  #timer: Timer;
  /** The time for a ping has passed while the connection had no call. */
  #isPingDue = false;
  #goawayCode: number | undefined;
  #isClosed = false;

  constructor({ session, socket }: Dialed, options: Http2ConnectionOptions) {
    this.#session = session;
    this.#socket = socket;
    this.#options = options;
    this.#timer = this.#pingLater();
    this.#streamsMax = streamsMaxOf(session.remoteSettings);
    session.on("remoteSettings", (settings) => {
      this.#streamsMax = streamsMaxOf(settings);
      options.onChange();
    });
    session.on("goaway", (code) => {
      this.#goawayCode = code;
      if (code === constants.NGHTTP2_ENHANCE_YOUR_CALM) options.onTooManyPings();
      options.onChange();
    });
    // Node first ends the streams, each with its own reason. This ends any that it has left.
    const closeSoon = () => nodeClock.soon(() => this.close(droppedError));
    session.once("close", closeSoon);
    socket.once("close", closeSoon);
  }

  /** Whether it takes new calls. After a GOAWAY it only finishes those that it has. */
  get isUsable(): boolean {
    return !this.#isUsedUp && !this.#hasFailedCheck && !this.#session.closed && !this.isBroken;
  }

  /** Whether it takes no more calls although its server is well, as when a proxy reloads. */
  get isRetired(): boolean {
    return this.#isUsedUp || this.#goawayCode === constants.NGHTTP2_NO_ERROR;
  }

  get #isUsedUp(): boolean {
    return this.#callsLeft <= 0 || this.#resetsLeft <= 0;
  }

  get isBeingChecked(): boolean {
    return this.#checkTimer !== undefined;
  }

  get isBroken(): boolean {
    return this.#isClosed || this.#session.destroyed || !this.#socket.writable;
  }

  /** The code of the server's latest GOAWAY. */
  get goawayCode(): number | undefined {
    return this.#goawayCode;
  }

  /** Whether the server, and nghttp2's queue of frames, take one more call now. */
  get hasFreeStream(): boolean {
    return this.#calls.size < this.#streamsMax;
  }

  /**
   * Begins to check an idle connection, which a firewall may have forgotten. If it stays silent, it
   * takes no more calls, and fails those that have begun meanwhile. Its watches and renewals stay,
   * since the server may only be slow.
   */
  checkIfIdle(): void {
    if (this.#requestCount > 0 || this.isBeingChecked) return;
    if (nodeClock.nowMs() - this.#heardMs < limits.idleCheckMs) return;
    const timeoutMs = this.#options.dialMs + limits.idleCheckTimeoutMs;
    this.#checkTimer = startSilenceTimer(nodeClock, timeoutMs, () => {
      this.#checkTimer = undefined;
      this.#hasFailedCheck = true;
      this.#options.onChange();
      for (const call of this.#calls) if (!call.isBidirectional) call.fail(droppedError());
      if (this.#calls.size === 0) this.close(droppedError);
    });
    // Servers limit pings, but must acknowledge settings as well.
    this.#session.settings({}, (error) => {
      if (error || !this.isBeingChecked) return;
      this.#checkTimer?.clear();
      this.#checkTimer = undefined;
      this.#heardMs = nodeClock.nowMs();
      this.#options.onChecked();
    });
  }

  /** If the stream can't be opened, the call fails unsent. */
  open(call: StreamOwner): CallStream | undefined {
    let stream: ClientHttp2Stream;
    try {
      stream = this.#session.request(this.#headersOf(call));
    } catch (cause) {
      call.fail(unconnectedError(cause));
      return undefined;
    }
    this.#callsLeft--;
    if (!call.isBidirectional) this.#requestCount++;
    if (this.#calls.add(call).size === 1) this.#socket.ref();
    if (this.#isPingDue) this.#ping();
    return new Http2Stream(call, stream, this);
  }

  finished(call: StreamOwner): void {
    this.#heardMs = nodeClock.nowMs();
    this.#release(call);
  }

  cancelled(call: StreamOwner): void {
    if (!this.isBroken) this.#resetsLeft--;
    this.#release(call);
  }

  #release(call: StreamOwner): void {
    if (!this.#calls.delete(call)) return;
    if (!call.isBidirectional) this.#requestCount--;
    this.#options.onChange();
    if (this.#calls.size > 0) return;
    this.#socket.unref();
    if (!this.isUsable) this.close(droppedError);
  }

  /** Fails its calls, and closes the socket without waiting for the server. */
  close(errorOf: () => ClientError): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#timer.clear();
    this.#checkTimer?.clear();
    this.#checkTimer = undefined;
    for (const call of this.#calls) call.fail(errorOf());
    this.#options.onClosed();
    // This may run within a callback of nghttp2, where destroying the session is not safe.
    nodeClock.soon(() => {
      this.#session.destroy();
      this.#socket.destroy();
    });
  }

  #pingLater(): Timer {
    return nodeClock.every(this.#options.keepaliveMs, () => {
      if (this.#calls.size > 0) {
        this.#ping();
        return;
      }
      this.#isPingDue = true;
      this.#setTimer(nodeClock.every(limits.idleMs, () => this.close(droppedError)));
    });
  }

  #ping(): void {
    this.#isPingDue = false;
    if (this.isBroken) return;
    const drop = () => this.close(droppedError);
    this.#setTimer(startSilenceTimer(nodeClock, this.#options.keepaliveTimeoutMs, drop));
    const onAck = (error: Error | null): void => {
      if (error) drop();
      else if (!this.#isClosed) this.#setTimer(this.#pingLater());
    };
    if (!this.#session.closed) {
      this.#session.ping(onAck);
      return;
    }
    // Node refuses to ping after a GOAWAY, but a server must also acknowledge settings.
    this.#session.settings({}, onAck);
    // Watches and renewals never end by themselves, and resume on a new connection.
    for (const call of this.#calls) if (call.isBidirectional) call.fail(droppedError());
  }

  #headersOf({ path, metadata, leftMs }: StreamOwner): OutgoingHttpHeaders {
    const headers: OutgoingHttpHeaders = {
      ":method": "POST",
      ":authority": this.#options.authority,
      ":path": path,
      "content-type": "application/grpc",
      te: "trailers",
      "user-agent": "kvorum-client",
      ...metadata,
    };
    if (leftMs !== Number.POSITIVE_INFINITY) headers["grpc-timeout"] = formatTimeout(leftMs);
    return headers;
  }

  #setTimer(timer: Timer): void {
    this.#timer.clear();
    this.#timer = timer;
  }
}

function streamsMaxOf({ maxConcurrentStreams = limits.openCallsMax }: Settings): number {
  return Math.min(maxConcurrentStreams, limits.openCallsMax);
}
