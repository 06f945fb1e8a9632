import { type Message, MessageType } from "@kvorum/raft";
import { messageToBytes } from "../../../packages/server/src/replication/peer/codec/message-codec.ts";
import { peerLimits } from "../../../packages/server/src/replication/peer/limits.ts";
import type { Network } from "./network.ts";
import type { World } from "./world.ts";

export interface StreamEnds {
  /** Peer URLs. The reader has dialed. */
  readonly reader: string;
  readonly writer: string;
  readonly deliver: (bytes: Buffer) => void;
  /** Makes both ends check the stream now. */
  readonly onReset: () => void;
}

/** The messages in flight on one connection, oldest first. */
interface Lane {
  readonly queue: Buffer[];
  lastDueMs: number;
  /** How many of them would have arrived but for a cut. */
  due: number;
}

/**
 * The two connections on which one member sends to another: appends on one, all else on the other.
 * Each keeps its order, as TCP does. A cut holds messages back until it heals or the stream times
 * out. A break loses the messages in flight, and each end notices it at its own next check.
 * They notice a reset at once.
 */
export class Stream {
  #isBroken = false;
  readonly #world: World;
  readonly #network: Network<unknown>;
  readonly #ends: StreamEnds;
  readonly #lanes: readonly Lane[] = [0, 1].map(() => ({ queue: [], lastDueMs: 0, due: 0 }));
  #aliveMs: number;

  constructor(world: World, network: Network<unknown>, ends: StreamEnds) {
    this.#world = world;
    this.#network = network;
    this.#ends = ends;
    this.#aliveMs = world.clock.nowMs();
    network.onReject.add(this.#resetIfRejected);
  }

  break(): void {
    this.#isBroken = true;
    this.#network.onReject.delete(this.#resetIfRejected);
  }

  /** Breaks it, as the end of a process or a rejecting firewall does. */
  reset(): void {
    this.break();
    const { reader, writer, onReset } = this.#ends;
    const isDropped =
      this.#network.isCut(reader, writer) && !this.#network.isRejected(reader, writer);
    if (!isDropped) onReset();
  }

  readonly #resetIfRejected = (): void => {
    if (!this.#network.isRejected(this.#ends.reader, this.#ends.writer)) return;
    this.#world.clock.after(this.#network.delayMs(), () => this.reset());
  };

  get isBroken(): boolean {
    return this.#isBroken;
  }

  get hasMessagesInFlight(): boolean {
    return this.#lanes.some(({ queue }) => queue.length > 0);
  }

  write(message: Message): void {
    const { clock } = this.#world;
    const lane = this.#lanes[message.type === MessageType.App ? 0 : 1]!;
    lane.queue.push(messageToBytes(message));
    lane.lastDueMs = Math.max(lane.lastDueMs, clock.nowMs() + this.#network.delayMs());
    clock.after(lane.lastDueMs - clock.nowMs(), () => {
      lane.due++;
      this.#deliver(lane);
    });
  }

  /** Called by both ends from time to time. */
  check(): void {
    const nowMs = this.#world.clock.nowMs();
    const { reader, writer } = this.#ends;
    if (!this.#network.isCut(reader, writer)) this.#aliveMs = nowMs;
    if (nowMs - this.#aliveMs > peerLimits.streamReadTimeoutMs) this.break();
    for (const lane of this.#lanes) this.#deliver(lane);
  }

  #deliver(lane: Lane): void {
    const { reader, writer, deliver } = this.#ends;
    for (; lane.due > 0 && !this.isBroken && !this.#network.isCut(reader, writer); lane.due--) {
      if (this.#world.chance(this.#network.lossRate)) {
        this.#world.reach("stream broken");
        this.break();
      } else {
        deliver(lane.queue.shift()!);
      }
    }
  }
}
