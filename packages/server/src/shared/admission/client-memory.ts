import type { Clock } from "@kvorum/base";
import { serverLimits } from "../limits.ts";

/** What clients keep on a member's heap for as long as they like. */
export const HOLDINGS = ["connections", "calls", "watchers", "leases"] as const;
export type Holding = (typeof HOLDINGS)[number];

/** The part of the server log that is needed here. */
interface Logger {
  warn(message: string, fields: Readonly<Record<string, unknown>>): void;
}

/** Each kind may always use this fraction, so that a flood of watches keeps no operator out. */
const RESERVED_FRACTION = 1 / 16;

/**
 * One budget of heap for connections, open calls, watchers and leases. With a fixed part for each,
 * a member would refuse one kind while the parts of the others lay unused.
 */
export class ClientMemory {
  readonly #bytesMax: number;
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #used = new Map<Holding, () => number>();
  readonly #loggedMs = new Map<Holding, number>();

  constructor(bytesMax: number, parts: { readonly logger: Logger; readonly clock: Clock }) {
    this.#bytesMax = bytesMax;
    this.#logger = parts.logger;
    this.#clock = parts.clock;
  }

  /** The owner of a kind says how to read its present size. */
  track(kind: Holding, usedBytes: () => number): void {
    this.#used.set(kind, usedBytes);
  }

  usedBytes(kind: Holding): number {
    return this.#used.get(kind)?.() ?? 0;
  }

  /** What the other kinds leave for this one. */
  limitBytes(kind: Holding): number {
    let bytes = this.#bytesMax;
    for (const other of HOLDINGS) if (other !== kind) bytes -= this.usedBytes(other);
    return Math.max(bytes, this.#bytesMax * RESERVED_FRACTION);
  }

  /** Whether `bytes` more of this kind fit. The first refusal is logged, and then one a minute. */
  admits(kind: Holding, bytes: number): boolean {
    if (this.usedBytes(kind) + bytes <= this.limitBytes(kind)) return true;
    const nowMs = this.#clock.nowMs();
    const loggedMs = this.#loggedMs.get(kind) ?? Number.NEGATIVE_INFINITY;
    if (nowMs - loggedMs < serverLimits.refusalReportMs) return false;
    this.#loggedMs.set(kind, nowMs);
    this.#logger.warn("clients have used up their part of the memory: give the member more", {
      refusing: kind,
      "budget-bytes": this.#bytesMax,
      ...Object.fromEntries(HOLDINGS.map((each) => [`${each}-bytes`, this.usedBytes(each)])),
    });
    return false;
  }
}
