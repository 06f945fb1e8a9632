import type { IncomingMessage } from "node:http";
import { type Clock, pause } from "@kvorum/base";
import type {
  Caller,
  EmptyMember,
} from "../../../packages/server/src/replication/peer/http/handlers/join-handlers.ts";
import type { DonationInbox } from "../../../packages/server/src/replication/peer/http/handlers/repair-handlers.ts";
import { SnapshotBody } from "../../../packages/server/src/replication/peer/http/handlers/snapshot-body.ts";
import type { Target } from "../../../packages/server/src/replication/peer/peer-client.ts";
import { PeerError } from "../../../packages/server/src/replication/peer/peer-error.ts";
import type { World } from "./world.ts";

/** TCP sends a lost SYN again after this time. Source: RFC 6298, the initial time-out. */
const RETRANSMIT_MS = 1_000;

const PIECE_BYTES = 4_096;

/** Shared, because stack traces for every failed dial would take a good part of a run. */
const TIMED_OUT = new PeerError("TIMED_OUT", "i/o timeout");
const RESET = new PeerError("UNREACHABLE", "connection reset");

/** A process that opens connections. Its clock stops when it dies. */
export interface Dialing {
  readonly url: string;
  readonly clock: Clock;
  /** What its requests say of it, if it is a member. */
  readonly caller?: Caller | undefined;
}

/** Peer URLs. */
type Ends = Readonly<Record<"from" | "to", string>>;

/** The links between the machines, each of which is known by its peer URL. */
export class Network<Listener> {
  /** The processes whose peer port is open. */
  readonly listeners = new Map<string, Listener>();
  /** The processes that wait for a donor's store. Their peer port serves nothing else. */
  inboxes = new Map<string, DonationInbox>();
  /** The processes that look for a cluster to join. Their peer port says only that. */
  readonly empties = new Map<string, EmptyMember>();
  /** The addresses of each host name. */
  readonly names = new Map<string, readonly string[]>();
  /** The peer URLs behind each load balancer's URL. */
  readonly balancers = new Map<string, readonly string[]>();
  /** Another network with the same URLs. Its processes, while they run, get the requests of repairs. */
  former: Network<Listener> | undefined;
  /** The probability that a message, a request or a response is lost. */
  lossRate = 0;
  /** The probability that a message arrives twice. */
  repeatRate = 0;
  /** Is called by `reject`. Each open stream has one. */
  readonly onReject = new Set<() => void>();
  readonly #world: World;
  readonly #latencyMs: number;
  readonly #cuts = new Set<string>();
  readonly #rejections = new Set<string>();

  constructor(world: World, latencyMs: number) {
    this.#world = world;
    this.#latencyMs = latencyMs;
  }

  shareUrlsWith(former: Network<Listener>): void {
    this.former = former;
    this.inboxes = former.inboxes;
  }

  /** Drops the packets of the connections that `dialer` opens to `listener`, as a firewall does. */
  cut(dialer: string, listener: string): void {
    this.#world.note("network", () => `cuts ${dialer} off from ${listener}`);
    this.#cuts.add(`${dialer} ${listener}`);
  }

  /** Like `cut`, but the firewall resets the connections, so both ends notice at once. */
  reject(dialer: string, listener: string): void {
    this.#world.note("network", () => `rejects ${dialer} at ${listener}`);
    this.#cuts.add(`${dialer} ${listener}`);
    this.#rejections.add(`${dialer} ${listener}`);
    for (const notify of [...this.onReject]) notify();
  }

  isRejected(dialer: string, listener: string): boolean {
    return this.#rejections.size > 0 && this.#rejections.has(`${dialer} ${listener}`);
  }

  isCut(dialer: string, listener: string): boolean {
    return this.#cuts.size > 0 && this.#cuts.has(`${dialer} ${listener}`);
  }

  heal(): void {
    this.#world.note("network", () => "heals");
    this.#cuts.clear();
    this.#rejections.clear();
    this.lossRate = 0;
    this.repeatRate = 0;
  }

  /** The peer URL of the machine that gets a new connection to this address of a URL. */
  route({ url, address }: Pick<Target, "url" | "address">): string {
    const dialed = address === undefined ? url : `http://${address}:${new URL(url).port}`;
    const behind = this.balancers.get(dialed);
    if (behind === undefined) return dialed;
    const open = behind.filter((each) => this.listeners.has(each) || this.empties.has(each));
    return this.#world.pick(open) ?? dialed;
  }

  /** One way. A lossy network also delays some packets by hundreds of milliseconds. */
  delayMs(): number {
    const world = this.#world;
    const spanMs = world.chance(this.lossRate) ? 600 : this.#latencyMs;
    return this.#latencyMs / 2 + world.prng.float() * spanMs;
  }

  /**
   * A request's body, which arrives in pieces so that a fault can interrupt it.
   * @param isOpen whether both ends are still there
   */
  bodyOf(bytes: Buffer, ends: Ends, isOpen: () => boolean): SnapshotBody {
    return new SnapshotBody(this.#pieces(bytes, ends, isOpen) as unknown as IncomingMessage);
  }

  async *#pieces(bytes: Buffer, { from, to }: Ends, isOpen: () => boolean): AsyncGenerator<Buffer> {
    for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
      await pause(this.#world.clock, this.delayMs());
      const isLost = this.isCut(from, to) || this.#world.chance(this.lossRate);
      if (isLost || !isOpen()) throw new PeerError("UNREACHABLE", "aborted");
      yield bytes.subarray(at, at + PIECE_BYTES);
    }
  }

  /**
   * One request on a connection of its own. It may have been served even if it fails.
   * @param serveEmpty for a request that an empty member responds to as well
   * @throws PeerError
   */
  async call<Result>(
    from: Dialing,
    url: string,
    serve: (listener: Listener) => Result | Promise<Result>,
    timeoutMs = 2 * RETRANSMIT_MS,
    serveEmpty?: (member: EmptyMember) => Promise<Result>,
  ): Promise<Result> {
    const { clock } = this.#world;
    return new Promise<Result>((resolve, reject) => {
      const timer = from.clock.after(timeoutMs, () => reject(TIMED_OUT));
      const respond = (settle: () => void) => {
        const isRejected = this.isRejected(from.url, url);
        if (this.isCut(from.url, url) && !isRejected) return;
        from.clock.after(this.delayMs(), () => {
          timer.clear();
          if (isRejected) reject(RESET);
          else settle();
        });
      };
      const fail = (error: unknown) => respond(() => reject(error));
      const reset = () => fail(RESET);
      const request = async () => {
        if (this.isRejected(from.url, url)) return reset();
        const waitMs = this.isCut(from.url, url) ? RETRANSMIT_MS : 0;
        await pause(clock, waitMs + this.delayMs());
        if (this.isCut(from.url, url)) return reset();
        const empty = this.empties.get(url);
        if (from.caller) empty?.called(from.caller);
        if (empty && serveEmpty && !this.#world.chance(this.lossRate)) {
          return serveEmpty(empty).then((value) => respond(() => resolve(value)), reset);
        }
        const listener = this.listeners.get(url);
        if (listener === undefined || this.#world.chance(this.lossRate)) return reset();
        const value = await serve(listener);
        const isLost = this.listeners.get(url) !== listener || this.#world.chance(this.lossRate);
        if (isLost) reset();
        else respond(() => resolve(value));
      };
      request().catch((error) => (error instanceof PeerError ? fail : this.#world.fail)(error));
    });
  }
}
