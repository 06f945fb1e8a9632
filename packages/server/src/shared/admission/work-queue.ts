import { type Clock, QueueMeter, type QueueName } from "@kvorum/base";
import type { SendBufferState } from "@kvorum/grpc";
import { FairQueue } from "./fair-queue.ts";

/** The call for which work is done. */
export interface Waiter {
  readonly peer: object;
  /** True once nobody waits for the result. */
  readonly cancelled: boolean;
}

interface Waiting {
  readonly call: Waiter;
  readonly client: Client;
  /** @param isTrial see `runShortFirst` */
  begin(isTrial: boolean): void;
}

type Client = Partial<SendBufferState>;
type Lines = FairQueue<Waiting, Client>;

/** Slots for long work, which takes some milliseconds in each of several event-loop turns. */
const SLOTS = 16;

/** With more work in flight or queued, turns are long anyway, and slots must be freed quickly. */
const LOW_LOAD_MAX = SLOTS / 2;

/** The time budget for starting work in one turn of the event loop. */
const TURN_MS = 10;

/** The longest quantum that a client gets for short work: one time slice of a long read. */
const QUANTUM_MS_MAX = 3;
/** The quantum shrinks by this factor from client to client, until a longer job raises it. */
const QUANTUM_DECAY = 0.8;

/** Trials get about as much time per turn as the work in flight, or they would pile up too. */
const TRIALS_MS = 50;

/**
 * Admission control for clients' long work. It limits how much work starts in one turn of the event
 * loop, and how many jobs are in flight; other jobs are queued. Clients are served round-robin, and
 * cancelled work never starts. A client whose send buffer is full is suspended until it has space.
 */
export class WorkQueue {
  readonly #clock: Clock;
  readonly #waiting: Lines;
  /** Work that may be short. It waits only for time in a turn, not for a slot. */
  readonly #untried: Lines;
  #inFlight = 0;
  #spentMs = 0;
  #quantumMs = 0;
  #isScheduled = false;

  constructor(name: QueueName, clock: Clock) {
    this.#clock = clock;
    const isCancelled = ({ call }: Waiting): boolean => call.cancelled;
    this.#waiting = new FairQueue(isCancelled, new QueueMeter(name, clock));
    this.#untried = new FairQueue(isCancelled, new QueueMeter(name, clock));
  }

  /** True if the load is so low that even a short job may take a slot and several turns. */
  get hasSlack(): boolean {
    return this.#inFlight + this.#waiting.size + this.#untried.size < LOW_LOAD_MAX;
  }

  /**
   * Runs `work` once there is a slot, time in the turn, and space in the send buffer.
   * @param work its error is thrown here or rejects the promise. It should also queue its response,
   *   so that the next job sees how much buffer space is left.
   * @param sendBuffer the send buffer that takes the response
   */
  run<T>(call: Waiter, work: () => T | Promise<T>, sendBuffer?: SendBufferState): T | Promise<T> {
    if (sendBuffer?.isShort) this.#schedule();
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
      const client = sendBuffer ?? call.peer;
      this.#waiting.add(client, { call, client, begin });
    });
  }

  /**
   * Like `run`, but work that turns out to be short does not wait for the long work in flight.
   * @param work with `isTrial` it must finish at once, or else drop what it began and return a
   *   promise; it is then called again when a slot is free
   */
  runShortFirst(
    call: Waiter,
    work: (isTrial: boolean) => void | Promise<void>,
    sendBuffer?: SendBufferState,
  ): void | Promise<void> {
    const inFull = () => work(false);
    const isFree = this.#mayBegin && this.#waiting.size === 0 && this.#untried.size === 0;
    if (isFree && !sendBuffer?.isShort) return this.#begin(inFull);
    this.#schedule();
    return new Promise((resolve, reject) => {
      const begin = (isTrial: boolean): void => {
        if (call.cancelled) return;
        try {
          const isDone = isTrial && this.#try(work);
          resolve(isDone ? undefined : this.run(call, inFull, sendBuffer));
        } catch (error) {
          reject(error);
        }
      };
      const client = sendBuffer ?? call.peer;
      this.#untried.add(client, { call, client, begin });
    });
  }

  /** @returns whether the work is done */
  #try(work: (isTrial: boolean) => void | Promise<void>): boolean {
    const dropped = this.#timed(() => work(true));
    if (!(dropped instanceof Promise)) return true;
    // The full run will hit the same error, and report it to the client.
    dropped.catch(() => {});
    return false;
  }

  get #mayBegin(): boolean {
    return this.#inFlight < SLOTS && this.#spentMs < TURN_MS;
  }

  #begin<T>(work: () => T | Promise<T>): T | Promise<T> {
    const found = this.#timed(work);
    if (!(found instanceof Promise)) return found;
    this.#inFlight++;
    return found.finally(() => {
      this.#inFlight--;
      this.#schedule();
    });
  }

  /** Runs `work` and charges its time to this turn, even if it throws. */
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
   * Runs the next client's jobs for one quantum: as long as one job of the previous clients took.
   * With round-robin by count, each short read would wait for a longer one of every other client.
   */
  #runQuantum(): void {
    const startMs = this.#spentMs;
    const quantumMs = this.#quantumMs;
    const inFlight = this.#inFlight;
    this.#quantumMs *= QUANTUM_DECAY;
    for (let next = this.#take(this.#untried); next !== undefined;) {
      const beforeMs = this.#spentMs;
      next.begin(false);
      this.#quantumMs = Math.min(
        Math.max(this.#quantumMs, this.#spentMs - beforeMs),
        QUANTUM_MS_MAX,
      );
      const hasTime = this.#inFlight === inFlight && this.#spentMs - startMs < quantumMs;
      if (!hasTime || !this.#mayBegin || next.client.isShort) return;
      next = this.#untried.takeOf(next.client);
    }
  }

  readonly #turn = (): void => {
    this.#isScheduled = false;
    this.#spentMs = 0;
    while (this.#waiting.size > 0 && this.#mayBegin) this.#take(this.#waiting)?.begin(false);
    while (this.#untried.size > 0 && this.#mayBegin) this.#runQuantum();
    // A trial of long work is wasted, so run few trials unless all slots are busy.
    const isFull = this.#inFlight >= SLOTS;
    if (!isFull && this.#waiting.size > 0) this.#take(this.#untried)?.begin(true);
    const trialsEndMs = this.#spentMs + TRIALS_MS;
    while (isFull && this.#untried.size > 0 && this.#spentMs < trialsEndMs) {
      this.#take(this.#untried)?.begin(true);
    }
    // When all slots are busy, the next job to end schedules a turn.
    const hasSlot = this.#inFlight < SLOTS;
    if (this.#untried.size > 0 || (this.#waiting.size > 0 && hasSlot)) this.#schedule();
  };
}
