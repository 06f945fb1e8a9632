import type { Server, TLSSocket } from "node:tls";
import { startLivenessTimer, type Timer } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";

/** The fraction of the handshake time-out after which Node's timer fires. */
const NODE_PART = 3 / 4;

/**
 * Enforces the handshake time-out. After a process pause, Node's timer is overdue although the
 * client's response may be waiting in the socket. So Node's timer gets three quarters of the
 * time-out. The last quarter counts only while the process runs, and lets a late handshake finish.
 */
export class LateHandshakes {
  readonly #timeoutMs: number;
  readonly #late = new Map<TLSSocket, Timer>();

  constructor(timeoutMs: number) {
    this.#timeoutMs = timeoutMs;
  }

  /** For the server's option `handshakeTimeout`. */
  get nodeTimeoutMs(): number {
    return this.#timeoutMs * NODE_PART;
  }

  /** Notices which handshakes of `server` end after all. */
  watch(server: Server): void {
    server.on("secureConnection", (socket) => this.#forget(socket));
  }

  /** Node's timer fired for `socket`. Calls `onSilence` unless the handshake finishes in time. */
  wait(socket: TLSSocket, onSilence: () => void): void {
    const timer = startLivenessTimer(nodeClock, this.#timeoutMs * (1 - NODE_PART), () => {
      this.#forget(socket);
      onSilence();
    });
    this.#late.set(socket, timer);
    socket.once("close", () => this.#forget(socket));
  }

  #forget(socket: TLSSocket): void {
    this.#late.get(socket)?.clear();
    this.#late.delete(socket);
  }
}
