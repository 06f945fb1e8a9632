import type { Server } from "node:http";
import type { Socket } from "node:net";
import { TLSSocket, type Server as TlsServer } from "node:tls";
import type { Clock } from "@kvorum/base";
import { GrpcServer, type Http2Handler, sniffProtocol } from "@kvorum/grpc";
import type { HttpHandler } from "../../shared/http/handler.ts";
import { createHttp2Handler } from "../../shared/http/http2-handler.ts";
import { OpenResponses } from "../../shared/http/open-responses.ts";
import { createSocketHttp } from "../../shared/http/socket-http.ts";
import {
  isWebSocketUpgrade,
  routeWebSocketUpgrades,
} from "../../shared/http/websocket-upgrades.ts";
import { serverLimits } from "../../shared/limits.ts";
import { AcceptTurns } from "./accept-turns.ts";
import { HeldPort, type HeldPortOptions } from "./held-port.ts";

export interface ClientListenerOptions extends HeldPortOptions {
  readonly clock: Clock;
  /** With `tls`, clients without it are served as well; what a client sends first tells. */
  readonly plainToo?: boolean;
}

/** What a listener's connections are given to; undefined: such connections are closed. */
export interface ClientServers {
  readonly grpc: GrpcServer | undefined;
  readonly http: HttpHandler | undefined;
}

/**
 * One port for gRPC and plain HTTP. A connection's first bytes tell HTTP/1.1 from HTTP/2, and the
 * socket is handed to the matching server. With HTTP/2 over TLS, each request may be for gRPC or an
 * HTTP endpoint. HTTP/2 without TLS is for gRPC only, as in etcd.
 */
export class ClientListener {
  readonly #clock: Clock;
  readonly #port: HeldPort;
  /** Makes the handshakes of a port that serves with and without TLS; it does not listen. */
  readonly #handshakes: TlsServer | undefined;
  readonly #turns: AcceptTurns;
  #http: Server | undefined;
  #responses: OpenResponses | undefined;
  #grpc: GrpcServer | undefined;
  #http2Handler: Http2Handler | undefined;
  /** Serves HTTP/2 where no gRPC is served. */
  #httpOnly: GrpcServer | undefined;
  #handler: HttpHandler | undefined;
  /** The HTTP/2 connections that wait for `serve`, with their first bytes, after `serveEarly`. */
  #waiting: Map<Socket, Buffer> | undefined;

  constructor({ clock, plainToo = false, ...options }: ClientListenerOptions) {
    const { tls } = options;
    this.#clock = clock;
    this.#turns = new AcceptTurns(clock);
    this.#port = new HeldPort({ ...options, tls: plainToo ? undefined : tls }, "client");
    const onSecured = (socket: Socket): void => {
      socket.on("error", () => socket.destroy());
      this.#hand(socket);
    };
    this.#handshakes = plainToo ? tls?.createServer(onSecured) : undefined;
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
   * Until `serve`, HTTP/1.1 goes to this handler. HTTP/2 goes on waiting, since it may carry gRPC.
   */
  serveEarly(handler: HttpHandler): void {
    this.#waiting = new Map();
    this.#serveHttp1(handler);
    this.#accept();
  }

  /** Connections are served from now on, those that came early too. */
  serve(servers: ClientServers): void {
    const waiting = this.#waiting;
    this.#waiting = undefined;
    this.#grpc = servers.grpc;
    if (servers.http !== undefined) {
      this.#serveHttp1(servers.http);
      this.#http2Handler = createHttp2Handler(servers.http, this.#clock);
      if (servers.grpc === undefined) this.#httpOnly = createHttpOnlyServer(this.#clock);
    }
    if (waiting === undefined) this.#accept();
    for (const [socket, head] of waiting ?? []) this.#handHttp2(socket, head);
  }

  /**
   * Accepts no more, and closes the plain HTTP connections as their responses end; resolves after
   * the last. Connections for gRPC are its server's to drain.
   */
  async drain(): Promise<void> {
    this.#port.stopAccepting();
    this.#http?.close();
    await Promise.all([this.#responses?.drain(), this.#httpOnly?.drain()]);
  }

  /** Ends every connection now. */
  close(): void {
    void this.drain();
    this.#httpOnly?.close();
    this.#port.close();
  }

  #accept(): void {
    const closeIdle = () => this.#http?.closeIdleConnections();
    this.#port.serve((socket) => this.#hand(socket), closeIdle);
  }

  #serveHttp1(handler: HttpHandler): void {
    this.#handler = handler;
    if (this.#http !== undefined) return;
    this.#http = createSocketHttp((request, response) => this.#handler?.(request, response), {
      headersTimeout: serverLimits.requestHeadTimeoutMs,
      maxHeaderSize: serverLimits.requestHeadBytesMax,
      // Clients reuse idle connections and would find them closed; etcd never closes them.
      keepAliveTimeout: 0,
      // A watch's request goes on for as long as its client likes. The gateway bounds the others.
      requestTimeout: 0,
      shouldUpgradeCallback: isWebSocketUpgrade,
    });
    routeWebSocketUpgrades(this.#http);
    this.#responses = new OpenResponses(this.#http);
  }

  #handHttp2(socket: Socket, head: Buffer): void {
    const waiting = this.#waiting;
    const handler = socket instanceof TLSSocket ? this.#http2Handler : undefined;
    const http2 = this.#grpc ?? (handler && this.#httpOnly);
    if (waiting !== undefined && waiting.size < serverLimits.earlyConnectionsMax) {
      waiting.set(socket, head);
      socket.once("close", () => waiting.delete(socket));
    } else if (http2 === undefined) {
      socket.destroy();
    } else {
      http2.handle(socket, head, handler);
      this.#turns.add(socket);
    }
  }

  #hand(socket: Socket): void {
    this.#turns.accepted();
    const options = { clock: this.#clock, timeoutMs: serverLimits.firstBytesTimeoutMs };
    sniffProtocol(socket, options, (protocol, head) => {
      if (protocol === "http2") {
        this.#handHttp2(socket, head);
      } else if (protocol === "http1" && this.#http !== undefined) {
        if (head.length > 0) socket.unshift(head);
        this.#port.charge(socket, serverLimits.http1ExtraBytes);
        this.#http.emit("connection", socket);
        socket.resume();
        this.#turns.add(socket);
      } else if (protocol === "tls" && this.#handshakes !== undefined) {
        socket.unshift(head);
        this.#handshakes.emit("connection", socket);
      } else {
        socket.destroy();
      }
    });
  }
}

function createHttpOnlyServer(clock: Clock): GrpcServer {
  return new GrpcServer({ methods: new Map(), clock, maxReceiveMessageBytes: 0 });
}
