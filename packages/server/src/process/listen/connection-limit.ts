import type { Socket } from "node:net";
import { Semaphore } from "@kvorum/base";
import { nodeClock } from "@kvorum/base/node";
import { Holders } from "../../shared/admission/holders.ts";
import { hostOf } from "../../shared/admission/host-of.ts";
import { serverLimits } from "../../shared/limits.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { openFilesLimit } from "../../shared/observe/process-metrics.ts";

/** As in etcd's log. */
const LINE = "file descriptor limit of the process is too low; please set higher";

/** A client loses a connection only to an address that would have at most this fraction as many. */
const DISPLACING_FRACTION = 1 / 8;

/** Who connects to a port. */
export type Caller = "client" | "member";

/**
 * Reserves file descriptors for the WAL, the engine and the other members, by limiting how many
 * connections are served at one time on all ports together:
 *
 * ```
 *  descriptors of the process
 *  |-- shared: clients, and members beyond theirs ------------|-- 150 kept back ---------------------|
 *                                                             | members | waiting | probes | own files
 * ```
 *
 * A connection beyond the limit waits, unread, until another one closes, as it would in etcd's
 * backlog; when too many wait already it is refused. But a client whose address has few connections
 * is served at once, in place of the newest connection of the address that has most. No descriptors
 * are set aside for it, so a sole client can use them all.
 */
export class ConnectionLimit {
  readonly #shared: Semaphore;
  readonly #ofMembers = new Semaphore("connections", serverLimits.memberConnectionsKept, nodeClock);
  readonly #onShortage = new Set<() => void>();
  /** The clients' connections that hold a slot, by address, oldest first. */
  readonly #served = new Map<string, Set<Socket>>();
  /** What each address's connections take of the heap. The ports keep it up to date. */
  readonly heapBytes = new Holders();

  /** @param shared how many connections are served beside those kept for members */
  constructor(shared: number) {
    this.#shared = new Semaphore("connections", shared, nodeClock);
  }

  /**
   * Calls `serve` as soon as there is a slot for `socket`, which holds it until it is closed.
   * @returns false when too many wait for one: `socket` is to be closed
   */
  admit(socket: Socket, caller: Caller, serve: () => void): boolean {
    const isReserved = caller === "member" && this.#ofMembers.free > 0;
    const semaphore = isReserved ? this.#ofMembers : this.#shared;
    const host = caller === "client" ? hostOf(socket) : undefined;
    const begin = (): void => {
      if (host !== undefined) this.#served.getOrInsertComputed(host, () => new Set()).add(socket);
      socket.on("close", () => {
        // A displaced connection has passed its slot on already.
        if (host === undefined || this.#forget(host, socket)) semaphore.release();
      });
      serve();
    };
    if (semaphore.tryAcquire() || (host !== undefined && this.#displaceFor(host))) begin();
    else {
      if (semaphore.queueLength >= serverLimits.waitingConnectionsMax) return false;
      socket.on("close", semaphore.enqueue(begin));
      this.closeIdle();
    }
    return true;
  }

  /** Whether this client's connection would be served at once. */
  hasSlotFor(socket: Socket): boolean {
    return this.#shared.free > 0 || this.#displacedBy(hostOf(socket)) !== undefined;
  }

  get isNearlySpent(): boolean {
    return this.#shared.free < this.#shared.slots * (1 - serverLimits.clientsWarningFraction);
  }

  /** The address that has most connections of clients. It looks at every address. */
  largest(): { readonly host: string; readonly count: number } | undefined {
    let largest: { host: string; count: number } | undefined;
    for (const [host, { size }] of this.#served) {
      if (size > (largest?.count ?? 0)) largest = { host, count: size };
    }
    return largest;
  }

  /** Closes the idle connections of all ports, for others that find no slot or no memory. */
  closeIdle(): void {
    for (const closeIdle of this.#onShortage) closeIdle();
  }

  /** Whether so many descriptors are unused that the member may take more than are kept for it. */
  get hasPlenty(): boolean {
    return this.#shared.free >= serverLimits.descriptorsPlenty;
  }

  /**
   * @param closeIdle closes idle connections; called when other connections are waiting
   * @returns a function that unregisters it
   */
  onShortage(closeIdle: () => void): () => void {
    this.#onShortage.add(closeIdle);
    return () => this.#onShortage.delete(closeIdle);
  }

  /** The address that would lose a connection to a new one from `host`. */
  #displacedBy(host: string): string | undefined {
    const largest = this.largest();
    const count = (this.#served.get(host)?.size ?? 0) + 1;
    return largest && count <= largest.count * DISPLACING_FRACTION ? largest.host : undefined;
  }

  /** @returns whether a connection was closed, whose slot `host` now has */
  #displaceFor(host: string): boolean {
    const displaced = this.#displacedBy(host);
    if (displaced === undefined) return false;
    const newest = [...this.#served.get(displaced)!].at(-1)!;
    this.#forget(displaced, newest);
    newest.destroy();
    return true;
  }

  /** @returns whether the socket held a slot */
  #forget(host: string, socket: Socket): boolean {
    const sockets = this.#served.get(host);
    if (sockets?.delete(socket) !== true) return false;
    if (sockets.size === 0) this.#served.delete(host);
    return true;
  }
}

let ofProcess: ConnectionLimit | undefined;

/**
 * The limit that all members in this process share, as they share its descriptors and its memory.
 * @param memorySlots how many connections the memory allows
 */
export function connectionLimitOfProcess(logger: Logger, memorySlots: number): ConnectionLimit {
  ofProcess ??= new ConnectionLimit(Math.min(memorySlots, sharedSlots(readFileLimit(), logger)));
  return ofProcess;
}

/** Under a very low limit clients get a share of it, and less is kept back. */
function sharedSlots(fileLimit: number, logger: Logger): number {
  const { descriptorsKept, clientShareMin } = serverLimits;
  const share = Math.ceil(fileLimit * clientShareMin);
  if (fileLimit - descriptorsKept >= share) return fileLimit - descriptorsKept;
  const remedy = `raise it to ${descriptorsKept / (1 - clientShareMin)} or more`;
  logger.warn(LINE, { error: `the process may open ${fileLimit} files (ulimit -n): ${remedy}` });
  return share;
}

/**
 * How many file descriptors this process may have: what `ulimit -n` says, after Node has raised it
 * to the hard limit at its start. Infinity where the system sets none.
 */
export function readFileLimit(): number {
  return openFilesLimit() ?? readReport();
}

/** What systems without /proc say, in Node's report, which takes some 30 ms to make. */
function readReport(): number {
  const report = process.report?.getReport() as
    | { readonly userLimits?: { readonly open_files?: { readonly soft?: number | string } } }
    | undefined;
  // Without a limit it is "unlimited".
  const limit = Number(report?.userLimits?.open_files?.soft);
  return Number.isNaN(limit) ? Number.POSITIVE_INFINITY : limit;
}
