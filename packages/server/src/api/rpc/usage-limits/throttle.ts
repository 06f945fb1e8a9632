import { ApiError, apiError } from "@kvorum/api";
import { type Clock, Semaphore, type Timer } from "@kvorum/base";
import { limitBounds } from "./limits.ts";
import type { Rule } from "./parse-limits.ts";
import { Rate } from "./rate.ts";

/** One call, as the rates see it. */
export interface Ticket {
  readonly call: { readonly deadlineMs: number; readonly cancelled: boolean };
  readonly reads: boolean;
  readonly writes: boolean;
  readonly requestBytes: number;
  /** What the call stores beyond its request. */
  readonly keptBytes: number;
  /** Looks at the store for an estimate of the response. @returns Infinity if there is none */
  estimateResponse(): number;
  /** The rates that charge the call, but don't delay or refuse it. */
  exemption: "none" | "reads" | "writes" | "all";
  /** The estimate of the response that has been charged in advance. */
  prepaidBytes: number;
  isEnded: boolean;
}

/**
 * Undefined if a call passes at once, or its refusal, or a wait that may end with that refusal. A
 * flood consists of refusals, and to create and throw an error took a third of their CPU time.
 */
export type Admission = Promise<void> | ApiError | undefined;

/** The admission for a caller that awaits it. @throws ApiError the refusal */
export function awaitable(admission: Admission): Promise<void> | undefined {
  if (admission instanceof ApiError) throw admission;
  return admission;
}

/** The memory of the calls that wait. All throttles of a member share one. */
export interface WaitingBudget {
  readonly bytesMax: number;
  usedBytes: number;
}

/** The calls that wait for the same rates. Its semaphore gets a permit for each that may pass. */
interface Lane {
  readonly rates: readonly Rate[];
  readonly queue: Semaphore;
  timer: Timer | undefined;
}

export const RATES = [
  "writes-per-second",
  "write-bytes-per-second",
  "read-bytes-per-second",
] as const;

/**
 * Holds one client to its rates. A call passes while the client has no debt, and is charged then, so
 * a call of any size can pass. Reads and writes wait in separate queues, each for its own rates.
 *
 * A response's size is known only later, and meanwhile any number of reads could pass. So a read is
 * charged an estimate in advance, which is replaced by the bytes that it sends.
 */
export class Throttle {
  /** In the order of `RATES`. */
  readonly rates = [new Rate(), new Rate(), new Rate()] as const;
  /** The calls that had to wait, and those that were refused. The owner resets them. */
  delayed = 0;
  refused = 0;
  /** When the client last made a call. */
  calledMs = 0;
  readonly #clock: Clock;
  readonly #waiting: WaitingBudget;
  readonly #writes: Lane;
  readonly #reads: Lane;
  #waitingBytes = 0;
  #refusal: ApiError | undefined;

  constructor(options: { readonly clock: Clock; readonly waiting: WaitingBudget }) {
    this.#clock = options.clock;
    this.#waiting = options.waiting;
    const lane = (rates: readonly Rate[]): Lane => ({
      rates,
      queue: new Semaphore("client_rates", 0, options.clock),
      timer: undefined,
    });
    this.#writes = lane(this.rates.slice(0, 2));
    this.#reads = lane(this.rates.slice(2));
  }

  get limitsReads(): boolean {
    return this.rates[2].limit !== undefined;
  }

  /** Takes the client's present limits, which also hold for the calls that wait. */
  follow(rule: Rule<"clients"> | undefined): void {
    for (const [i, rate] of this.rates.entries()) rate.limit = rule?.[RATES[i]!];
    this.#drain(this.#writes);
    this.#drain(this.#reads);
  }

  /** Whether the call would wait or be refused, unless it is exempt. */
  holdsUp({ reads, writes }: Ticket, nowMs: number): boolean {
    return (reads && isBehind(this.#reads, nowMs)) || (writes && isBehind(this.#writes, nowMs));
  }

  /** Call `ended` for a ticket that reads, whatever the outcome. */
  admit(ticket: Ticket, nowMs: number): Admission {
    this.calledMs = nowMs;
    const read = ticket.reads ? this.#enter(this.#reads, ticket, nowMs) : undefined;
    if (!ticket.writes || read instanceof ApiError) return read;
    return read === undefined
      ? this.#enter(this.#writes, ticket, nowMs)
      : this.#writeAfter(read, ticket);
  }

  /** Charges a part of the response. */
  sent(ticket: Ticket, bytes: number): void {
    const rate = this.rates[2];
    const paidBytes = Math.min(bytes, ticket.prepaidBytes);
    if (paidBytes < bytes) rate.debtMs(this.#clock.nowMs());
    ticket.prepaidBytes -= paidBytes;
    rate.prepay(-paidBytes);
    rate.charge(bytes);
  }

  ended(ticket: Ticket): void {
    this.rates[2].prepay(-ticket.prepaidBytes);
    ticket.isEnded = true;
    ticket.prepaidBytes = 0;
    if (this.#reads.timer !== undefined) this.#drain(this.#reads);
  }

  #estimateBytes(ticket: Ticket): number {
    const bytes = ticket.estimateResponse();
    if (Number.isFinite(bytes)) return bytes + limitBounds.responseHeaderBytes;
    return Math.ceil((this.rates[2].limit?.max ?? 0) * limitBounds.unknownResponseFraction);
  }

  async #writeAfter(read: Promise<void>, ticket: Ticket): Promise<void> {
    await read;
    await awaitable(this.#enter(this.#writes, ticket, this.#clock.nowMs()));
  }

  #enter(lane: Lane, ticket: Ticket, nowMs: number): Admission {
    const { exemption } = ticket;
    const isExempt =
      exemption === "all" || exemption === (lane === this.#reads ? "reads" : "writes");
    if (isBehind(lane, nowMs) && !isExempt) return this.#wait(lane, ticket, nowMs);
    this.#charge(lane, ticket);
    return undefined;
  }

  #charge(lane: Lane, ticket: Ticket): void {
    const { rates } = this;
    if (lane === this.#writes) {
      rates[0].charge(1);
      rates[1].charge(ticket.requestBytes + ticket.keptBytes);
      return;
    }
    ticket.prepaidBytes = this.#estimateBytes(ticket);
    rates[2].prepay(ticket.prepaidBytes);
  }

  #wait(lane: Lane, ticket: Ticket, nowMs: number): Admission {
    const { waitMsMax, deadlineFraction, waitingCallBytes } = limitBounds;
    const patienceMs = Math.min(waitMsMax, (ticket.call.deadlineMs - nowMs) * deadlineFraction);
    const waitsMs = lane.rates.map((rate) => rate.debtMs(nowMs, rate.expected));
    const waitMs = Math.max(...waitsMs);
    const limit = lane.rates.find((rate, i) => rate.limit && waitsMs[i] === waitMs)!.limit!;
    const refusal = () => {
      limit.refusals++;
      this.refused++;
      this.#refusal ??= apiError("tooManyRequests");
      return this.#refusal;
    };
    const heldBytes = waitingCallBytes + ticket.requestBytes;
    if (!this.#mayHold(heldBytes) || waitMs >= patienceMs) return refusal();
    limit.delays++;
    this.delayed++;
    const count = (sign: 1 | -1): void => {
      this.#waitingBytes += sign * heldBytes;
      this.#waiting.usedBytes += sign * heldBytes;
      if (lane !== this.#writes) return;
      this.rates[0].expected += sign;
      this.rates[1].expected += sign * (ticket.requestBytes + ticket.keptBytes);
    };
    count(1);
    return new Promise((resolve, reject) => {
      const timer = this.#clock.after(patienceMs, () => {
        leave();
        count(-1);
        reject(refusal());
      });
      const leave = lane.queue.enqueue(() => {
        timer.clear();
        count(-1);
        if (!ticket.call.cancelled && !ticket.isEnded) this.#charge(lane, ticket);
        resolve();
      });
      if (lane.timer === undefined) this.#drain(lane);
    });
  }

  #mayHold(bytes: number): boolean {
    const [{ usedBytes, bytesMax }, ownBytes] = [this.#waiting, this.#waitingBytes + bytes];
    if (usedBytes + bytes > bytesMax) return ownBytes <= limitBounds.waitingBytesMin;
    return this.#waitingBytes === 0 || ownBytes <= bytesMax * limitBounds.waitingFraction;
  }

  /** Lets calls pass until the client is in debt, and continues when that is paid. */
  #drain(lane: Lane): void {
    lane.timer?.clear();
    lane.timer = undefined;
    while (lane.queue.queueLength > 0) {
      const debtMs = debtMsOf(lane, this.#clock.nowMs());
      if (debtMs > 0) {
        lane.timer = this.#clock.after(Math.ceil(debtMs), () => this.#drain(lane));
        return;
      }
      lane.queue.release();
    }
  }
}

function isBehind(lane: Lane, nowMs: number): boolean {
  return debtMsOf(lane, nowMs) > 0 || lane.queue.queueLength > 0;
}

function debtMsOf({ rates }: Lane, nowMs: number): number {
  let debtMs = 0;
  for (const rate of rates) debtMs = Math.max(debtMs, rate.debtMs(nowMs));
  return debtMs;
}
