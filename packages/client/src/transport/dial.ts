import type { LookupAddress } from "node:dns";
import { type ClientHttp2Session, connect as connectHttp2 } from "node:http2";
import { connect as connectPlain, isIP, type Socket } from "node:net";
import { type Clock, startLivenessTimer, type Timer } from "@kvorum/base";
import { nodeClock, sharedLookup } from "@kvorum/base/node";
import { limits } from "../limits.ts";
import type { Credentials } from "./credentials.ts";
import type { Address } from "./endpoint.ts";

/** A connection on which the server has sent its HTTP/2 settings. Its socket is unreferenced. */
export interface Dialed {
  readonly session: ClientHttp2Session;
  readonly socket: Socket;
}

export interface DialOptions {
  /** Undefined without TLS. */
  readonly credentials: Credentials | undefined;
  readonly onConnected: (dialed: Dialed) => void;
  readonly onFailed: (error: unknown) => void;
}

/**
 * One attempt to connect to an endpoint. It looks the name up anew, so a name that has moved is
 * followed. It begins with the first address, and adds the next whenever one fails or is slow; the
 * first that speaks HTTP/2 wins (RFC 8305). Node's `autoSelectFamily` would settle for an address
 * that only accepts the connection, as that of a frozen process does.
 */
export class Dial {
  readonly #options: DialOptions;
  /** The addresses that have not been tried yet. */
  #addresses: Address[] = [];
  readonly #sockets = new Set<Socket>();
  #nextTimer: Timer | undefined;
  /** The error to report. A handshake error is preferred to a refused connection. */
  #error: Error | undefined;
  #isOver = false;

  /** Calls one of the callbacks later, unless the dial is cancelled first. */
  constructor(address: Address, options: DialOptions) {
    this.#options = options;
    this.#begin(address).catch((error: unknown) => this.#fail(error));
  }

  cancel(): void {
    this.#isOver = true;
    this.#nextTimer?.clear();
    for (const socket of this.#sockets) socket.destroy();
  }

  async #begin(address: Address): Promise<void> {
    await this.#options.credentials?.refresh();
    if (this.#isOver) return;
    this.#addresses = await resolve(address);
    this.#tryNext();
  }

  #tryNext(): void {
    this.#nextTimer?.clear();
    const address = this.#addresses.shift();
    if (address === undefined || this.#isOver) return;
    this.#nextTimer = nodeClock.every(limits.nextDialMs, () => this.#tryNext());
    try {
      this.#connect(address);
    } catch (error) {
      this.#fail(error);
    }
  }

  #connect(address: Address): void {
    const { credentials } = this.#options;
    const socket = credentials?.connect(address) ?? connectPlain(address);
    this.#sockets.add(socket.setNoDelay().unref());
    // These listeners stay. Later errors reach the calls through their streams.
    const failed = (error: NodeJS.ErrnoException): void => {
      if (!this.#sockets.delete(socket)) return;
      socket.destroy();
      if (this.#error === undefined || error.syscall !== "connect") this.#error = error;
      if (this.#sockets.size + this.#addresses.length === 0) this.#fail(this.#error);
      else this.#tryNext();
    };
    socket.on("error", failed);
    // The session reports its own error after the socket has closed.
    socket.once("close", () => nodeClock.soon(() => failed(new Error(CLOSED_EARLY))));
    socket.once(credentials ? "secureConnect" : "connect", () => {
      const session = openSession(socket, credentials ? "https" : "http").on("error", failed);
      session.once("remoteSettings", () => {
        if (this.#isOver || session.destroyed || !this.#sockets.delete(socket)) return;
        this.cancel();
        session.setLocalWindowSize(limits.receiveWindowBytes);
        this.#options.onConnected({ session, socket });
      });
    });
  }

  #fail(error: unknown): void {
    if (this.#isOver) return;
    this.cancel();
    this.#options.onFailed(error);
  }
}

const CLOSED_EARLY = "the server has closed the connection during the handshake";

async function resolve(address: Address): Promise<Address[]> {
  if ("path" in address || isIP(address.host) !== 0) return [address];
  // Node's lookup finds no address for it, and reports no error.
  if (address.host === "") throw new Error("the endpoint has no host: write it as host:port");
  const found = await new Promise<LookupAddress[]>((done, fail) => {
    sharedLookup(address.host, { all: true }, (error, all) => {
      if (error) fail(error);
      else done(all as LookupAddress[]);
    });
  });
  return found.map((one) => ({ host: one.address, port: address.port }));
}

function openSession(socket: Socket, scheme: string): ClientHttp2Session {
  // Each request names its own authority.
  return connectHttp2(`${scheme}://localhost`, {
    createConnection: () => socket,
    settings: { enablePush: false, initialWindowSize: limits.receiveWindowBytes },
    // Node would reset streams once a session has 10 MB to send, or for a token above 64 KiB.
    maxSessionMemory: Number.MAX_SAFE_INTEGER,
    maxSendHeaderBlockLength: Number.MAX_SAFE_INTEGER,
  });
}

/** A liveness timer that does not keep the process alive. */
export function startSilenceTimer(clock: Clock, delayMs: number, onSilence: () => void): Timer {
  const after = (ms: number, callback: () => void): Timer => {
    // Unlike `after`, `every` does not keep the process alive.
    const timer = clock.every(ms, () => {
      timer.clear();
      callback();
    });
    return timer;
  };
  const soon = (callback: () => void) => clock.soon(callback);
  return startLivenessTimer({ after, soon }, delayMs, onSilence);
}
