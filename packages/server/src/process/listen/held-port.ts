import type { Server, Socket } from "node:net";
import type { Server as TlsServer } from "node:tls";
import { nodeClock } from "@kvorum/base/node";
import type { ClientMemory } from "../../shared/admission/client-memory.ts";
import { hostOf } from "../../shared/admission/host-of.ts";
import { serverLimits } from "../../shared/limits.ts";
import type { LogFields, Logger } from "../../shared/observe/logger.ts";
import type { ServerTls } from "../../shared/tls/server-tls.ts";
import { bindAddress, type ListenAddress } from "./bind-address.ts";
import type { Caller, ConnectionLimit } from "./connection-limit.ts";
import { ProbeSlots } from "./probe-slots.ts";

export interface HeldPortOptions {
  readonly address: ListenAddress;
  /** Undefined: plain text. */
  readonly tls: ServerTls | undefined;
  /** Shared by all ports. */
  readonly connectionLimit: ConnectionLimit;
  readonly clientMemory: ClientMemory;
  /** What each client's connection counts for in `clientMemory`. */
  readonly connectionBytes: number;
  readonly logger: Logger;
}

/**
 * A port that is bound before the member starts, so that a port in use is found first. Connections
 * that come before `serve` wait for it; those beyond a bound are closed.
 *
 * ```
 *  accepted -> a slot among all connections, or one for probes -> served? -> TLS handshake -> taken
 * ```
 */
export class HeldPort {
  readonly #options: HeldPortOptions;
  readonly #caller: Caller;
  /** Makes the handshakes and does not listen. */
  readonly #handshakes: TlsServer | undefined;
  #servers: readonly Server[] = [];
  readonly #sockets = new Set<Socket>();
  readonly #early = new Set<Socket>();
  readonly #probes = new ProbeSlots();
  #take: ((socket: Socket) => void) | undefined;
  #endShortage = () => {};
  /** Connections refused since the log told of them. */
  #refused = 0;
  #toldMs = Number.NEGATIVE_INFINITY;
  #warnedMs = Number.NEGATIVE_INFINITY;
  #isClosed = false;

  constructor(options: HeldPortOptions, caller: Caller) {
    this.#options = options;
    this.#caller = caller;
    this.#handshakes = options.tls?.createServer((socket) => {
      socket.on("error", () => socket.destroy());
      this.#take?.(socket);
    });
  }

  /** Resolves once the port is bound. @throws Node's error, for example EADDRINUSE */
  async listen(): Promise<void> {
    const { address, logger } = this.#options;
    this.#servers = await bindAddress({
      address,
      onConnection: (socket) => this.#accept(socket),
      onUnserved: (unserved, error) => {
        const message = "can't listen on all addresses of a name; others reach another process";
        logger.warn(message, { address: unserved, error });
      },
    });
  }

  /** "host:port" as bound: the port that was asked for, or the one chosen for 0. */
  get address(): string {
    const bound = this.#servers[0]?.address() ?? "";
    if (typeof bound === "string") return bound;
    const host = bound.family === "IPv6" ? `[${bound.address}]` : bound.address;
    return `${host}:${bound.port}`;
  }

  /**
   * Hands each connection to `take` from now on, those that wait first.
   * @param closeIdle closes connections on which nothing is under way, when others find no place
   */
  serve(take: (socket: Socket) => void, closeIdle: () => void): void {
    this.#take = take;
    this.#endShortage = this.#options.connectionLimit.onShortage(closeIdle);
    for (const socket of this.#early) this.#hand(socket);
    this.#early.clear();
  }

  /** Counts heap in the clients' memory until the socket closes. */
  charge(socket: Socket, bytes: number): void {
    const { heapBytes } = this.#options.connectionLimit;
    const host = hostOf(socket);
    heapBytes.add(host, bytes);
    socket.on("close", () => heapBytes.add(host, -bytes));
  }

  /** Connections that stand go on. */
  stopAccepting(): void {
    this.#endShortage();
    for (const server of this.#servers) server.close();
  }

  /** Accepts no more and ends every connection now. */
  close(): void {
    this.#isClosed = true;
    this.stopAccepting();
    for (const socket of this.#sockets) socket.destroy();
  }

  #accept(socket: Socket): void {
    if (this.#isClosed) {
      socket.destroy();
      return;
    }
    this.#sockets.add(socket);
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      this.#sockets.delete(socket);
      this.#early.delete(socket);
    });
    const { connectionLimit } = this.#options;
    if (
      this.#caller === "member" ||
      (this.#hasMemory(socket) && connectionLimit.hasSlotFor(socket))
    ) {
      this.#admit(socket);
      return;
    }
    this.#probes.examine(socket, (isProbe) => {
      if (socket.destroyed) return;
      if (isProbe) return this.#hand(socket);
      if (this.#hasMemory(socket)) return this.#admit(socket);
      // The client tries again, and then finds the memory of the idle connections free.
      connectionLimit.closeIdle();
      socket.destroy();
    });
  }

  #hasMemory(socket: Socket): boolean {
    const { clientMemory, connectionBytes } = this.#options;
    return clientMemory.admits("connections", hostOf(socket), connectionBytes);
  }

  #admit(socket: Socket): void {
    const { connectionLimit } = this.#options;
    if (this.#caller === "client") this.charge(socket, this.#options.connectionBytes);
    if (connectionLimit.admit(socket, this.#caller, () => this.#hand(socket))) {
      if (connectionLimit.isNearlySpent) this.#warn();
      return;
    }
    socket.destroy();
    this.#tellRefusal();
  }

  #warn(): void {
    const nowMs = nodeClock.nowMs();
    if (nowMs - this.#warnedMs < serverLimits.refusalReportMs) return;
    this.#warnedMs = nowMs;
    const message = "clients have nearly used up the file descriptors or memory for connections";
    this.#options.logger.warn(message, this.#largestFields());
  }

  #largestFields(): LogFields {
    const largest = this.#options.connectionLimit.largest();
    if (largest === undefined) return {};
    return { "largest-client": largest.host, "largest-client-connections": largest.count };
  }

  #tellRefusal(): void {
    this.#refused++;
    const nowMs = nodeClock.nowMs();
    if (nowMs - this.#toldMs < serverLimits.refusalReportMs) return;
    const message =
      "closing new connections: the others leave no file descriptors or memory for them";
    this.#options.logger.warn(message, {
      address: this.address,
      connections: this.#refused,
      ...this.#largestFields(),
    });
    this.#refused = 0;
    this.#toldMs = nowMs;
  }

  #hand(socket: Socket): void {
    if (this.#take === undefined) {
      if (this.#early.size < serverLimits.earlyConnectionsMax) this.#early.add(socket);
      else socket.destroy();
    } else if (this.#handshakes === undefined) this.#take(socket);
    else this.#handshakes.emit("connection", socket);
  }
}
