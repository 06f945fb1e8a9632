import {
  type ClientHttp2Session,
  type ClientHttp2Stream,
  constants,
  type OutgoingHttpHeaders,
} from "node:http2";
import type { Socket } from "node:net";
import type { Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { type ClientError, unconnectedError } from "../client-error.js";
import { limits } from "../limits.js";
import { droppedError } from "./call-status.js";
import { type Dialed, startSilenceTimer } from "./dial.js";
import type { CarriedCall, Metadata } from "./grpc-call.js";

export interface Http2ConnectionOptions {
  /** The value of `:authority`. */
  readonly authority: string;
  /** The ping interval. */
  readonly keepaliveMs: number;
  readonly keepaliveTimeoutMs: number;
  /** The server has complained, as it does of pings below its `--grpc-keepalive-min-time`. */
  readonly onTooManyPings: () => void;
  readonly onClosed: () => void;
}

/**
 * An established HTTP/2 connection. While it has calls, it keeps the process alive and pings the
 * server. Without calls it does neither: servers close a connection that pings without a call.
 */
export class Http2Connection {
  readonly #session: ClientHttp2Session;
  readonly #socket: Socket;
  readonly #options: Http2ConnectionOptions;
  readonly #calls = new Set<CarriedCall>();
  #callsLeft: number = limits.callsPerConnectionMax;
  /** Waits for the next ping, for the answer to one, or for the end of an idle connection. */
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
    session.on("goaway", (code) => {
      this.#goawayCode = code;
      if (code === constants.NGHTTP2_ENHANCE_YOUR_CALM) options.onTooManyPings();
    });
    // Node first ends the streams, each with its own reason. This ends any that it has left.
    const closeSoon = () => nodeClock.soon(() => this.close(droppedError));
    session.once("close", closeSoon);
    socket.once("close", closeSoon);
  }

  /** Whether it takes new calls. After a GOAWAY it only finishes those that it has. */
  get isUsable(): boolean {
    return this.#callsLeft > 0 && !this.#session.closed && !this.isBroken;
  }

  get isBroken(): boolean {
    return this.#isClosed || this.#session.destroyed || !this.#socket.writable;
  }

  /** The code of the server's latest GOAWAY. */
  get goawayCode(): number | undefined {
    return this.#goawayCode;
  }

  /** The headers of a request. */
  headers(path: string, metadata: Metadata): OutgoingHttpHeaders {
    return {
      ":method": "POST",
      ":authority": this.#options.authority,
      ":path": path,
      "content-type": "application/grpc",
      te: "trailers",
      "user-agent": "kvorum-client",
      ...metadata,
    };
  }

  /** Opens a stream for the call, which must `release` it. If that fails, the call fails unsent. */
  open(call: CarriedCall, headers: OutgoingHttpHeaders): ClientHttp2Stream | undefined {
    let stream: ClientHttp2Stream;
    try {
      stream = this.#session.request(headers);
    } catch (cause) {
      call.fail(unconnectedError(cause));
      return undefined;
    }
    this.#callsLeft--;
    if (this.#calls.add(call).size === 1) this.#socket.ref();
    if (this.#isPingDue) this.#ping();
    return stream;
  }

  release(call: CarriedCall): void {
    if (!this.#calls.delete(call) || this.#calls.size > 0) return;
    this.#socket.unref();
    if (!this.isUsable) this.close(droppedError);
  }

  /** Fails its calls, and closes the socket without waiting for the server. */
  close(errorOf: () => ClientError): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#timer.clear();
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
    this.#session.ping((error) => {
      // Node refuses to ping after a GOAWAY. So the streams that remain move to a new connection.
      if (error) drop();
      else if (!this.#isClosed) this.#setTimer(this.#pingLater());
    });
  }

  #setTimer(timer: Timer): void {
    this.#timer.clear();
    this.#timer = timer;
  }
}
