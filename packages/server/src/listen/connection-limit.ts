import type { Socket } from "node:net";
import { serverLimits } from "../limits.js";
import type { Logger } from "../observe/logger.js";
import { readFileLimit } from "./file-limit.js";

/** As in etcd's log. */
const LINE = "file descriptor limit of the process is too low; please set higher";

/** Who connects to a port. */
export type Caller = "client" | "member";

/**
 * Reserves file descriptors for the WAL, the engine and the other members, by limiting how many
 * connections are served at one time on all ports together:
 *
 * ```
 *  descriptors of the process
 *  |-- shared: clients, and members beyond theirs ------------|-- 150 kept back ----------------|
 *                                                             | members | waiting | own files   |
 * ```
 *
 * A connection beyond the limit waits, unread, until another one closes, as it would in etcd's
 * backlog; when too many wait already it is refused.
 */
export class ConnectionLimit {
  readonly #shared: Places;
  readonly #ofMembers = new Places(serverLimits.memberConnectionsKept);
  readonly #onShortage = new Set<() => void>();

  /** @param shared how many connections are served beside those kept for members */
  constructor(shared: number) {
    this.#shared = new Places(shared);
  }

  /**
   * Calls `serve` as soon as there is a place for `socket`, which holds it until it is closed.
   * @returns false when too many wait for one: `socket` is to be closed
   */
  admit(socket: Socket, caller: Caller, serve: () => void): boolean {
    const places = caller === "member" && this.#ofMembers.hasFree ? this.#ofMembers : this.#shared;
    if (places.hasFree) {
      places.give(socket, serve);
    } else {
      if (places.waiting >= serverLimits.waitingConnectionsMax) return false;
      places.keepWaiting(socket, serve);
      for (const makeRoom of this.#onShortage) makeRoom();
    }
    return true;
  }

  /** Whether so many descriptors are unused that the member may take more than are kept for it. */
  get hasPlenty(): boolean {
    return this.#shared.free >= serverLimits.descriptorsPlenty;
  }

  /**
   * @param makeRoom closes idle connections; called when other connections are waiting
   * @returns a function that unregisters it
   */
  onShortage(makeRoom: () => void): () => void {
    this.#onShortage.add(makeRoom);
    return () => this.#onShortage.delete(makeRoom);
  }
}

/** Connections that are served at one time, and those that wait for it, in their order. */
class Places {
  #free: number;
  readonly #waiting = new Map<Socket, () => void>();

  constructor(count: number) {
    this.#free = count;
  }

  get hasFree(): boolean {
    return this.#free > 0;
  }

  get free(): number {
    return this.#free;
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  give(socket: Socket, serve: () => void): void {
    this.#free--;
    socket.once("close", () => this.#takeBack());
    serve();
  }

  keepWaiting(socket: Socket, serve: () => void): void {
    this.#waiting.set(socket, serve);
    socket.once("close", () => this.#waiting.delete(socket));
  }

  #takeBack(): void {
    this.#free++;
    const [next] = this.#waiting;
    if (next === undefined) return;
    this.#waiting.delete(next[0]);
    this.give(...next);
  }
}

let ofProcess: ConnectionLimit | undefined;

/** The limit that all members in this process share, as they share its descriptors. */
export function connectionLimitOfProcess(logger: Logger): ConnectionLimit {
  ofProcess ??= new ConnectionLimit(sharedPlaces(readFileLimit(), logger));
  return ofProcess;
}

/** Under a very low limit clients get a share of it, and less is kept back. */
function sharedPlaces(fileLimit: number, logger: Logger): number {
  const { descriptorsKept, clientShareMin } = serverLimits;
  const share = Math.ceil(fileLimit * clientShareMin);
  if (fileLimit - descriptorsKept >= share) return fileLimit - descriptorsKept;
  const remedy = `raise it to ${descriptorsKept / (1 - clientShareMin)} or more`;
  logger.warn(LINE, { error: `the process may open ${fileLimit} files (ulimit -n): ${remedy}` });
  return share;
}
