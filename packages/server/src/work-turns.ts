import type { Clock } from "@kvorum/base";
import type { ConnectionRoom } from "@kvorum/grpc";
import { FairQueue } from "./fair-queue.js";

/** For whom something is done. */
export interface Waiter {
  readonly peer: object;
  /** Nobody waits any more. */
  readonly cancelled: boolean;
}

interface Waiting {
  readonly call: Waiter;
  begin(): void;
}

/** Work under way that takes several turns of the event loop, some milliseconds in each. */
const UNDER_WAY_MAX = 16;

/** Work begins for this long in one turn of the event loop. */
const TURN_MS = 10;

/**
 * Bounds long work for clients: how much of it begins in one turn of the event loop, and how many
 * pieces are under way. The rest waits. Clients take turns, and work for one that gave up is never
 * begun. A client whose connection has no room for replies sits out until it has.
 */
export class WorkTurns {
  readonly #clock: Clock;
  readonly #waiting = new FairQueue<Waiting, Partial<ConnectionRoom>>(({ call }) => call.cancelled);
  #underWay = 0;
  #spentMs = 0;
  #isScheduled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * @param work what it throws is thrown here, or rejects the promise; it should queue its reply, too,
   *   so that the next one sees what room is left
   * @param room where that reply goes
   */
  run<T>(call: Waiter, work: () => T | Promise<T>, room?: ConnectionRoom): T | Promise<T> {
    if (room?.isShort) this.#schedule();
    else if (this.#mayBegin && this.#waiting.size === 0) return this.#begin(work);
    return new Promise((resolve, reject) => {
      const begin = (): void => {
        if (call.cancelled) return;
        try {
          resolve(this.#begin(work));
        } catch (error) {
          reject(error);
        }
      };
      this.#waiting.add(room ?? call.peer, { call, begin });
    });
  }

  get #mayBegin(): boolean {
    return this.#underWay < UNDER_WAY_MAX && this.#spentMs < TURN_MS;
  }

  #begin<T>(work: () => T | Promise<T>): T | Promise<T> {
    const startMs = this.#clock.nowMs();
    this.#schedule();
    const found = work();
    this.#spentMs += this.#clock.nowMs() - startMs;
    if (!(found instanceof Promise)) return found;
    this.#underWay++;
    return found.finally(() => {
      this.#underWay--;
      this.#schedule();
    });
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.soon(this.#turn);
  }

  readonly #lacksRoom = (client: Partial<ConnectionRoom>): boolean => {
    if (!client.isShort) return false;
    client.whenFree!(() => {
      this.#waiting.rejoin(client);
      this.#schedule();
    });
    return true;
  };

  readonly #turn = (): void => {
    this.#isScheduled = false;
    this.#spentMs = 0;
    while (this.#waiting.size > 0 && this.#mayBegin) this.#waiting.take(this.#lacksRoom)?.begin();
    // With too many under way, the end of one of them goes on here.
    if (this.#waiting.size > 0 && this.#underWay < UNDER_WAY_MAX) this.#schedule();
  };
}
