import { connect, createServer, type Server, type Socket } from "node:net";
import { nodeClock } from "@kvorum/base/node";
import { reservePort } from "@kvorum/base/testing";
import { DelayLine } from "../../bench/src/distance/delay-line.ts";

/** A member as the network tells it apart. */
export interface NetworkPlace {
  /** The port of its proxy. */
  readonly port: number;
  /** Its id as peers write it: hexadecimal, without leading zeros. */
  readonly id: string;
}

/** Bytes that get lost on their way from one place to another; undefined stands for all others. */
export interface LostPath {
  readonly from?: NetworkPlace;
  readonly to?: NetworkPlace;
}

interface LinkEnds {
  /** The port that was dialed. */
  readonly target: number;
  /** The dialing member's id, or "" when the first request doesn't tell. */
  readonly caller: string;
}

interface Link extends LinkEnds {
  readonly outer: Socket;
  readonly inner: Socket;
}

const HEAD_END = "\r\n\r\n";
const HEAD_BYTES_MAX = 64 * 1024;

/**
 * TCP proxies before members' peer ports, which members advertise, so that all that peers say to
 * each other passes here. Who dials is read from the head of a connection's first request. Where the
 * network is cut, in one direction or both, bytes vanish, as on one that drops them, and connections
 * stay open until the cut is healed.
 */
export class PeerNetwork {
  readonly #servers: Server[] = [];
  readonly #links = new Set<Link>();
  /** Connections that began during the cut, and lead nowhere. */
  readonly #lost = new Set<Socket>();
  #lostPaths: readonly LostPath[] = [];
  #rejected: NetworkPlace | undefined;
  /** The delay in each direction, from now on. */
  delayMs = 0;
  /** Is given the bytes that get lost. */
  onLost = (_bytes: Buffer): void => {};

  /** @returns the port of a new proxy before `peerPort` */
  async expose(peerPort: number): Promise<number> {
    const port = await reservePort();
    const server = createServer((outer) => this.#accept(port, peerPort, outer));
    await new Promise<void>((resolve) => server.listen(port, "127.0.0.1", resolve));
    this.#servers.push(server);
    return port;
  }

  /** Cuts members off from all others, those that are cut off with them included. */
  cutOff(places: readonly NetworkPlace[]): void {
    this.lose(places.flatMap((place) => [{ from: place }, { to: place }]));
  }

  /** Resets a member's connections in both directions, as a firewall does that rejects them. */
  reject(place: NetworkPlace): void {
    this.#rejected = place;
    for (const link of this.#links) {
      if (!this.#isRejected(link)) continue;
      link.outer.destroy();
      link.inner.destroy();
    }
  }

  /** From now on bytes get lost on these paths, and on no others. */
  lose(paths: readonly LostPath[]): void {
    this.#lostPaths = paths;
    for (const link of this.#links) {
      const lost = this.#lostOn(link);
      if (lost.request) this.#discard(link.outer);
      if (lost.response) this.#discard(link.inner);
    }
  }

  heal(): void {
    const broken = [...this.#links].filter((link) => {
      const lost = this.#lostOn(link);
      return lost.request || lost.response;
    });
    this.#lostPaths = [];
    this.#rejected = undefined;
    for (const { outer, inner } of broken) {
      outer.destroy();
      inner.destroy();
    }
    for (const socket of this.#lost) socket.destroy();
    this.#lost.clear();
  }

  close(): void {
    for (const server of this.#servers) server.close();
    this.reset();
  }

  /** Ends every connection, as a proxy does that restarts; delayed bytes are lost. */
  reset(): void {
    for (const { outer, inner } of this.#links) {
      outer.destroy();
      inner.destroy();
    }
    for (const socket of this.#lost) socket.destroy();
  }

  #isRejected({ target, caller }: LinkEnds): boolean {
    return target === this.#rejected?.port || caller === this.#rejected?.id;
  }

  #discard(socket: Socket): void {
    socket.unpipe().on("data", (bytes: Buffer) => this.onLost(bytes));
    socket.resume();
  }

  /**
   * What gets lost on a connection: what the dialing side says, what the dialed one responds with.
   */
  #lostOn({ target, caller }: LinkEnds): { readonly request: boolean; readonly response: boolean } {
    const isTarget = (place: NetworkPlace | undefined) => !place || place.port === target;
    const isCaller = (place: NetworkPlace | undefined) => !place || place.id === caller;
    return {
      request: this.#lostPaths.some(({ from, to }) => isCaller(from) && isTarget(to)),
      response: this.#lostPaths.some(({ from, to }) => isTarget(from) && isCaller(to)),
    };
  }

  /** Waits for the head of the first request, then links the connection or lets it lead nowhere. */
  #accept(port: number, peerPort: number, outer: Socket): void {
    let head = Buffer.alloc(0);
    outer.on("error", () => outer.destroy());
    const onData = (part: Buffer) => {
      head = Buffer.concat([head, part]);
      if (!head.includes(HEAD_END) && head.length < HEAD_BYTES_MAX) return;
      outer.off("data", onData);
      outer.pause();
      const caller = /^x-server-from: *([0-9a-f]+)/im.exec(head.toString("latin1"))?.[1] ?? "";
      if (this.#isRejected({ target: port, caller })) {
        outer.resetAndDestroy();
      } else if (this.#lostOn({ target: port, caller }).request) {
        this.#lost.add(outer);
        outer.once("close", () => this.#lost.delete(outer));
        this.onLost(head);
        this.#discard(outer);
      } else {
        this.#link({ target: port, caller, outer, inner: connect(peerPort, "127.0.0.1") }, head);
      }
    };
    outer.on("data", onData);
  }

  #link(link: Link, head: Buffer): void {
    const { outer, inner } = link;
    this.#links.add(link);
    const end = () => {
      this.#links.delete(link);
      outer.destroy();
      inner.destroy();
    };
    inner.on("error", end);
    inner.write(head);
    const carry = (from: Socket, to: Socket) => {
      const line = new DelayLine(nodeClock, () => this.delayMs);
      // What is on its way arrives before the link ends.
      from.once("close", () => line.end());
      from.pipe(line).pipe(to);
      to.once("close", () => (from.destroyed ? end() : from.unpipe().resume()));
    };
    carry(outer, inner);
    carry(inner, outer);
    if (this.#lostOn(link).response) this.#discard(inner);
  }
}
