import type { IncomingMessage, Server, ServerResponse } from "node:http";
import type { Socket } from "node:net";

/**
 * Knows which HTTP/1.1 connections of a server have a response open. Node counts a connection as
 * idle once its response has ended, even if most of it is still to be sent.
 */
export class OpenResponses {
  /** Connections with the number of their open responses; pipelined requests make several. */
  readonly #busy = new Map<Socket, number>();
  readonly #idle = new Set<Socket>();
  #onDrained: (() => void)[] | undefined;

  /** From now on the server's `closeIdleConnections` and `close` spare what is being sent. */
  constructor(server: Server) {
    server.on("connection", (socket) => socket.once("close", () => this.#forget(socket)));
    server.prependListener("request", this.#add);
    server.closeIdleConnections = this.closeIdle;
  }

  /** Closes each connection as soon as it is idle. Resolves when no response is open. */
  drain(): Promise<void> {
    this.closeIdle();
    const waiting = this.#onDrained ?? [];
    this.#onDrained = waiting;
    return this.#busy.size === 0 ? Promise.resolve() : new Promise((done) => waiting.push(done));
  }

  readonly closeIdle = (): void => {
    for (const socket of this.#idle) socket.destroy();
  };

  readonly #add = ({ socket }: IncomingMessage, response: ServerResponse): void => {
    this.#idle.delete(socket);
    this.#busy.set(socket, (this.#busy.get(socket) ?? 0) + 1);
    response.once("close", () => this.#remove(socket));
  };

  #remove(socket: Socket): void {
    const count = this.#busy.get(socket);
    if (count === undefined) return;
    if (count > 1) {
      this.#busy.set(socket, count - 1);
      return;
    }
    this.#forget(socket);
    if (this.#onDrained !== undefined) socket.destroySoon();
    else if (!socket.destroyed) this.#idle.add(socket);
  }

  #forget(socket: Socket): void {
    this.#idle.delete(socket);
    this.#busy.delete(socket);
    if (this.#busy.size === 0) for (const done of this.#onDrained?.splice(0) ?? []) done();
  }
}
