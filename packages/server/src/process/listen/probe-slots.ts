import type { Socket } from "node:net";
import { serverLimits } from "../../shared/limits.ts";

/**
 * Lets probes and scrapes through a port whose clients have taken all connections. A connection
 * beyond the limit waits here until its first bytes show what it is. If all slots are taken, the
 * oldest connection is closed: a probe is over in milliseconds, and nobody can hold a slot for long.
 */
export class ProbeSlots {
  /** Both in the order of arrival. */
  readonly #silent = new Set<Socket>();
  readonly #served = new Set<Socket>();

  /** Calls `next` after the first bytes, which stay unread. Only a probe keeps its slot. */
  examine(socket: Socket, next: (isProbe: boolean) => void): void {
    if (this.#silent.size + this.#served.size >= serverLimits.probeConnectionsMax) this.#evict();
    this.#silent.add(socket);
    socket.once("close", () => this.#release(socket));
    socket.once("readable", () => {
      const head: Buffer | null = socket.read();
      if (head === null) return void socket.destroy();
      socket.unshift(head);
      this.#silent.delete(socket);
      const isProbe = mayBeProbe(head.toString("latin1"));
      if (isProbe) this.#served.add(socket);
      // Node lets a stream flow again only in the tick after its last "readable" listener is gone.
      process.nextTick(next, isProbe);
    });
  }

  /** Neither a storm of reconnects nor long-lived HTTP clients can take more than half. */
  #evict(): void {
    const [oldest] = this.#silent.size >= this.#served.size ? this.#silent : this.#served;
    this.#release(oldest!);
    oldest!.destroy();
  }

  #release(socket: Socket): void {
    this.#silent.delete(socket);
    this.#served.delete(socket);
  }
}

const PROBE_REQUEST = /^(GET|HEAD) \/(livez|readyz|health|metrics|version)/;
const TLS_HANDSHAKE = "\x16";

/** A TLS handshake shows only the protocols that the client offers: gRPC offers no HTTP/1.1. */
function mayBeProbe(head: string): boolean {
  if (!head.startsWith(TLS_HANDSHAKE)) return PROBE_REQUEST.test(head);
  return head.includes("\x08http/1.1") || !head.includes("\x02h2");
}
