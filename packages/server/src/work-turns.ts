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
  readonly client: Client;
  /** @param isTrial see `runShortFirst` */
  begin(isTrial: boolean): void;
}

type Client = Partial<ConnectionRoom>;
type Lines = FairQueue<Waiting, Client>;

/** Work under way that takes several turns of the event loop, some milliseconds in each. */
const UNDER_WAY_MAX = 16;

/** With more under way or waiting, turns are long anyway, and places must be freed quickly. */
const CALM_MAX = UNDER_WAY_MAX / 2;

/** Work begins for this long in one turn of the event loop. */
const TURN_MS = 10;

/** The longest that a client keeps its turn for short work: one stretch of a long read. */
const SHARE_MS_MAX = 3;
/** The share shrinks by this factor from client to client, until a longer piece of work comes. */
const SHARE_DECAY = 0.8;

/** Trials get about as much of a turn as the work under way takes, or they would pile up, too. */
const TRIALS_MS = 50;

/**
 * Bounds long work for clients: how much of it begins in one turn of the event loop, and how many
 * pieces are under way. The rest waits. Clients take turns, and work for one that gave up is never
 * begun. A client whose connection has no room for replies sits out until it has.
 */
export class WorkTurns {
  readonly #clock: Clock;
  readonly #waiting: Lines = new FairQueue(({ call }) => call.cancelled);
  /** Work that may be short, and waits only for time in a turn. */
  readonly #untried: Lines = new FairQueue(({ call }) => call.cancelled);
  #underWay = 0;
  #spentMs = 0;
  #shareMs = 0;
  #isScheduled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** There is so little work that even a short piece may take a place, and several turns. */
  get isCalm(): boolean {
    return this.#underWay + this.#waiting.size + this.#untried.size < CALM_MAX;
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
      const client = room ?? call.peer;
      this.#waiting.add(client, { call, client, begin });
    });
  }

  /**
   * Like `run`, but work that turns out to be short does not wait for the long work under way.
   * @param work with `isTrial` it must finish at once, or else drop what it began and return a
   *   promise; it is then called again when there is a place
   */
  runShortFirst(
    call: Waiter,
    work: (isTrial: boolean) => void | Promise<void>,
    room?: ConnectionRoom,
  ): void | Promise<void> {
    const inFull = () => work(false);
    const isFree = this.#mayBegin && this.#waiting.size === 0 && this.#untried.size === 0;
    if (isFree && !room?.isShort) return this.#begin(inFull);
    this.#schedule();
    return new Promise((resolve, reject) => {
      const begin = (isTrial: boolean): void => {
        if (call.cancelled) return;
        try {
          const isDone = isTrial && this.#try(work);
          resolve(isDone ? undefined : this.run(call, inFull, room));
        } catch (error) {
          reject(error);
        }
      };
      const client = room ?? call.peer;
      this.#untried.add(client, { call, client, begin });
    });
  }

  /** @returns whether the work is done */
  #try(work: (isTrial: boolean) => void | Promise<void>): boolean {
    const dropped = this.#timed(() => work(true));
    if (!(dropped instanceof Promise)) return true;
    // The next try meets the same error, and tells the client.
    dropped.catch(() => {});
    return false;
  }

  get #mayBegin(): boolean {
    return this.#underWay < UNDER_WAY_MAX && this.#spentMs < TURN_MS;
  }

  #begin<T>(work: () => T | Promise<T>): T | Promise<T> {
    const found = this.#timed(work);
    if (!(found instanceof Promise)) return found;
    this.#underWay++;
    return found.finally(() => {
      this.#underWay--;
      this.#schedule();
    });
  }

  /** Work that ends in a refusal has taken its time, too. */
  #timed<T>(work: () => T): T {
    const startMs = this.#clock.nowMs();
    this.#schedule();
    try {
      return work();
    } finally {
      this.#spentMs += this.#clock.nowMs() - startMs;
    }
  }

  #schedule(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#clock.soon(this.#turn);
  }

  #take(lines: Lines): Waiting | undefined {
    return lines.take((client) => {
      if (!client.isShort) return false;
      client.whenFree!(() => {
        lines.rejoin(client);
        this.#schedule();
      });
      return true;
    });
  }

  /**
   * A client keeps its turn for as long as one piece of work of those before it took. If they took
   * turns by count, each short read would wait for a longer one of every other client.
   */
  #beginShare(): void {
    const startMs = this.#spentMs;
    const shareMs = this.#shareMs;
    const underWay = this.#underWay;
    this.#shareMs *= SHARE_DECAY;
    for (let next = this.#take(this.#untried); next !== undefined; ) {
      const beforeMs = this.#spentMs;
      next.begin(false);
      this.#shareMs = Math.min(Math.max(this.#shareMs, this.#spentMs - beforeMs), SHARE_MS_MAX);
      const hasTime = this.#underWay === underWay && this.#spentMs - startMs < shareMs;
      if (!hasTime || !this.#mayBegin || next.client.isShort) return;
      next = this.#untried.takeOf(next.client);
    }
  }

  readonly #turn = (): void => {
    this.#isScheduled = false;
    this.#spentMs = 0;
    while (this.#waiting.size > 0 && this.#mayBegin) this.#take(this.#waiting)?.begin(false);
    while (this.#untried.size > 0 && this.#mayBegin) this.#beginShare();
    // A trial of long work is wasted, so there are few unless all places are taken.
    const isFull = this.#underWay >= UNDER_WAY_MAX;
    if (!isFull && this.#waiting.size > 0) this.#take(this.#untried)?.begin(true);
    const trialsEndMs = this.#spentMs + TRIALS_MS;
    while (isFull && this.#untried.size > 0 && this.#spentMs < trialsEndMs) {
      this.#take(this.#untried)?.begin(true);
    }
    // With too many under way, the end of one of them goes on here.
    const hasPlace = this.#underWay < UNDER_WAY_MAX;
    if (this.#untried.size > 0 || (this.#waiting.size > 0 && hasPlace)) this.#schedule();
  };
}
