import { type Clock, fitsReserve } from "@kvorum/base";
import { serverLimits } from "../limits.ts";
import type { Holders } from "./holders.ts";

/** What clients keep on a member's heap for as long as they like. */
export const HOLDINGS = ["connections", "calls", "watchers", "leases"] as const;
export type Holding = (typeof HOLDINGS)[number];

/** The present use of one kind. */
export interface HoldingUse {
  readonly holders: Holders;
  /** The size of what `holders` counts. Absent: it counts bytes. */
  readonly bytesEach?: number;
  /** Includes what no known client holds. Absent: `holders` has all of it. */
  readonly usedBytes?: () => number;
}

/** The part of the server log that is needed here. */
interface Logger {
  warn(message: string, fields: Readonly<Record<string, unknown>>): void;
}

/** Each kind may always use this fraction, so that a flood of watches keeps no operator out. */
const KIND_FRACTION_MIN = 1 / 16;

/**
 * The reserve beyond the budget, as a fraction of it. It exceeds the three `KIND_FRACTION_MIN` that
 * a client can take in addition to the whole budget.
 */
const RESERVE_FRACTION = 1 / 4;

const NEARLY_SPENT = "clients have nearly used up their part of the memory";
const SPENT =
  "clients have used up their part of the memory: stop the client that holds most, or give the member more";

/**
 * One budget of heap for connections, open calls, watchers and leases. With a fixed part for each,
 * a member would refuse one kind while the parts of the others lay unused. Any client may fill the
 * budget. Beyond it lies a reserve for the clients that hold little, so they outlive another's leak.
 */
export class ClientMemory {
  readonly #bytesMax: number;
  readonly #logger: Logger;
  readonly #clock: Clock;
  readonly #uses = new Map<Holding, HoldingUse>();
  /** When the log last had a refusal of each kind, and a warning. */
  readonly #loggedMs = new Map<Holding | undefined, number>();
  /** The bytes that no known client held at the last check: the leases of other members' clients. */
  #foreignBytes = 0;
  /** The part of them that came beyond the budget. Nothing admitted it, so it takes no reserve. */
  #excessBytes = 0;

  constructor(bytesMax: number, parts: { readonly logger: Logger; readonly clock: Clock }) {
    this.#bytesMax = bytesMax;
    this.#logger = parts.logger;
    this.#clock = parts.clock;
  }

  /** The owner of a kind says how to read its present use. */
  track(kind: Holding, use: HoldingUse): void {
    this.#uses.set(kind, use);
  }

  usedBytes(kind: Holding): number {
    const use = this.#uses.get(kind);
    if (use === undefined) return 0;
    return use.usedBytes?.() ?? use.holders.total * (use.bytesEach ?? 1);
  }

  /** What the other kinds leave for this one, without the reserve. */
  limitBytes(kind: Holding): number {
    const othersBytes = this.#totalBytes() - this.usedBytes(kind);
    return Math.max(this.#bytesMax - othersBytes, this.#bytesMax * KIND_FRACTION_MIN);
  }

  /** Whether `client` may take `bytes` more of this kind. Each log line comes once a minute. */
  admits(kind: Holding, client: string, bytes: number): boolean {
    const totalBytes = this.#totalBytes() + bytes;
    if (totalBytes <= this.#bytesMax * serverLimits.clientsWarningFraction) return true;
    this.#followForeign(totalBytes - bytes);
    const countedBytes = Math.max(totalBytes - this.#excessBytes, this.usedBytes(kind) + bytes);
    const freeBytes = this.#bytesMax * (1 + RESERVE_FRACTION) - countedBytes;
    const isAdmitted =
      this.usedBytes(kind) + bytes <= this.limitBytes(kind) ||
      fitsReserve({ held: this.#heldBytes(kind, client) + bytes, free: freeBytes });
    this.#log(isAdmitted ? undefined : kind);
    return isAdmitted;
  }

  #followForeign(totalBytes: number): void {
    const leases = this.#uses.get("leases");
    const ownBytes = leases === undefined ? 0 : leases.holders.total * (leases.bytesEach ?? 1);
    const foreignBytes = this.usedBytes("leases") - ownBytes;
    const excessBytes = this.#excessBytes + foreignBytes - this.#foreignBytes;
    this.#excessBytes = Math.max(0, Math.min(excessBytes, totalBytes - this.#bytesMax));
    this.#foreignBytes = foreignBytes;
  }

  #totalBytes(): number {
    let bytes = 0;
    for (const kind of HOLDINGS) bytes += this.usedBytes(kind);
    return bytes;
  }

  #heldBytes(kind: Holding, client: string): number {
    const use = this.#uses.get(kind);
    return use === undefined ? 0 : use.holders.of(client) * (use.bytesEach ?? 1);
  }

  #log(refusing: Holding | undefined): void {
    const nowMs = this.#clock.nowMs();
    const loggedMs = this.#loggedMs.get(refusing) ?? Number.NEGATIVE_INFINITY;
    if (nowMs - loggedMs < serverLimits.refusalReportMs) return;
    this.#loggedMs.set(refusing, nowMs);
    this.#logger.warn(refusing === undefined ? NEARLY_SPENT : SPENT, {
      ...(refusing && { refusing }),
      ...this.#largestHolder(),
      "budget-bytes": this.#bytesMax,
      ...Object.fromEntries(HOLDINGS.map((each) => [`${each}-bytes`, this.usedBytes(each)])),
    });
  }

  /**
   * The log's fields for the client that holds most of the largest kind. There are none if that is
   * leases, and all were granted through other members or before this member's start.
   */
  #largestHolder(): Record<string, unknown> {
    const [kind] = HOLDINGS.toSorted((left, right) => this.usedBytes(right) - this.usedBytes(left));
    const client = this.#uses.get(kind!)?.holders.largest();
    if (client === undefined) return {};
    const bytes = this.#heldBytes(kind!, client);
    return {
      "largest-client": client,
      "largest-client-holds": kind,
      "largest-client-bytes": bytes,
    };
  }
}
