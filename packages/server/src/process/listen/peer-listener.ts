import type { IncomingMessage, RequestListener, Server, ServerResponse } from "node:http";
import { startLivenessTimer, type Timer } from "@kvorum/base";
import { nodeClock, TIMER_MS_MAX } from "@kvorum/base/node";
import { peerLimits } from "../../replication/peer/limits.ts";
import {
  isOfBrowser,
  mayBeReadOfPage,
  namesThisMachine,
} from "../../shared/http/browser-request.ts";
import { OpenResponses } from "../../shared/http/open-responses.ts";
import { respondError } from "../../shared/http/respond.ts";
import { createSocketHttp } from "../../shared/http/socket-http.ts";
import { HeldPort, type HeldPortOptions } from "./held-port.ts";

export interface PeerListenerOptions extends HeldPortOptions {
  /** A connection that waits for a request this long is closed; undefined: etcd's default. */
  readonly readTimeoutMs?: number;
  /** A request whose body stands still for this long ends; undefined: `peerLimits.bodyStallMs`. */
  readonly bodyStallMs?: number;
}

/** A peer port: HTTP/1.1, plain or in TLS. */
export class PeerListener {
  readonly #readTimeoutMs: number;
  readonly #bodyStallMs: number;
  readonly #port: HeldPort;
  #http: Server | undefined;

  constructor(options: PeerListenerOptions) {
    const readTimeoutMs = options.readTimeoutMs ?? peerLimits.streamReadTimeoutMs;
    this.#readTimeoutMs = Math.min(readTimeoutMs, TIMER_MS_MAX);
    this.#bodyStallMs = options.bodyStallMs ?? peerLimits.bodyStallMs;
    this.#port = new HeldPort(options, "member");
  }

  /** Resolves once the port is bound. @throws Node's error, for example EADDRINUSE */
  listen(): Promise<void> {
    return this.#port.listen();
  }

  /** "host:port" as bound: the port that was asked for, or the one chosen for 0. */
  get address(): string {
    return this.#port.address;
  }

  /**
   * Requests are handled from now on, those of connections that came early too.
   * @param handle `PeerTransport.handle`
   */
  serve(handle: RequestListener): void {
    const http = createSocketHttp(
      (request, response) => {
        this.#boundBody(request, response);
        // The port has no user accounts, and nothing for a web page.
        if (mayBeOfPage(request)) respondError(response, 403, "the peer port serves no browsers");
        else handle(request, response);
      },
      {
        headersTimeout: this.#readTimeoutMs,
        keepAliveTimeout: this.#readTimeoutMs,
        connectionsCheckingInterval: peerLimits.streamCheckMs,
        // A snapshot may take as long as it needs, so no request has a limit as a whole; but where
        // nothing at all happens, the connection ends. Streams carry link heartbeats.
        requestTimeout: 0,
      },
    );
    http.timeout = peerLimits.connectionIdleTimeoutMs;
    this.#http = http;
    const { closeIdle } = new OpenResponses(http);
    this.#port.serve((socket) => http.emit("connection", socket), closeIdle);
  }

  /** Accepts no more and ends every connection now. */
  close(): void {
    this.#http?.close();
    this.#port.close();
  }

  /** Closes the connection if the request body stalls: the sender is gone. Responses may stall. */
  #boundBody(request: IncomingMessage, response: ServerResponse): void {
    const { "content-length": length = "0", "transfer-encoding": encoding } = request.headers;
    if (length === "0" && encoding === undefined) return;
    const { socket } = request;
    let timer: Timer;
    const watch = () => {
      const { bytesRead } = socket;
      timer = startLivenessTimer(nodeClock, this.#bodyStallMs, () => {
        if (socket.bytesRead === bytesRead) socket.destroy();
        else watch();
      });
    };
    watch();
    const stop = () => timer.clear();
    request.once("end", stop);
    response.once("close", stop);
  }
}

/** A page can read the port as its own origin only by a name that its site points here. */
function mayBeOfPage(request: IncomingMessage): boolean {
  if (isOfBrowser(request)) return true;
  return mayBeReadOfPage(request) && !namesThisMachine(request.headers.host ?? "");
}
