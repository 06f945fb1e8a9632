import type { Timer } from "@kvorum/base";
import type { Holders } from "../../../shared/admission/holders.ts";
import { serverLimits } from "../../../shared/limits.ts";
import type { LimitsReport } from "../../../shared/observe/limit-metrics.ts";
import type { Counted } from "../call/client-shares.ts";
import { CallRates, type CallRatesOptions } from "./call-rates.ts";
import { ClientLimits } from "./client-limits.ts";
import { limitBounds } from "./limits.ts";
import { type LimitsFile, limitsOf } from "./limits-file.ts";
import type { Limit } from "./parse-limits.ts";
import { PrefixLimits } from "./prefix-limits.ts";
import { RATES } from "./throttle.ts";

export interface UsageLimitsOptions extends Omit<CallRatesOptions, "clients"> {
  readonly file: Pick<LimitsFile, "rules" | "error" | "check">;
  readonly holdersOf: (kind: Counted) => Pick<Holders, "entries">;
  readonly proposalsQueuedBytesMax?: number | undefined;
}

/**
 * The limits of --limits-file at one member. They are checked where a request arrives, and never
 * when an entry is applied, so members with different files hold the same data.
 *
 * ```
 *  guard, v2 --> rates --> KV service --> prefixes --> proposer
 *                     \--> leases, watches --> clients
 * ```
 */
export class UsageLimits {
  readonly prefixes: PrefixLimits;
  readonly clients: ClientLimits;
  readonly rates: CallRates;
  readonly #options: UsageLimitsOptions;
  readonly #timer: Timer;

  constructor(options: UsageLimitsOptions) {
    this.#options = options;
    const { file, opened, clock } = options;
    const { proposalsQueuedBytesMax = serverLimits.proposalsQueuedBytesMax } = options;
    const waiting = { bytesMax: proposalsQueuedBytesMax, usedBytes: 0 };
    this.prefixes = new PrefixLimits(opened, file);
    this.clients = new ClientLimits({ file, auth: opened.auth, clock, waiting });
    this.rates = new CallRates({ ...options, clients: this.clients });
    this.prefixes.follow();
    this.#timer = clock.every(limitBounds.checkIntervalMs, () => {
      void file.check();
      this.prefixes.check();
      this.clients.check();
    });
  }

  /** Each limit with its use. The use of an entry for several clients is that of the busiest. */
  report(): LimitsReport {
    const { file, holdersOf } = this.#options;
    const used = new Map<Limit, number>();
    const note = (limit: Limit | undefined, amount: number): void => {
      if (limit !== undefined) used.set(limit, Math.max(used.get(limit) ?? 0, amount));
    };
    for (const { rule, count } of this.prefixes.counted()) {
      note(rule.bytes, count.bytes);
      note(rule.keys, count.keys);
    }
    for (const { rates } of this.clients.throttles.values()) {
      for (const { limit, usedPerSecond } of rates) note(limit, usedPerSecond);
    }
    for (const kind of ["leases", "watches"] as const) {
      for (const [client, held] of holdersOf(kind).entries())
        note(this.clients.ruleOf(client)?.[kind], held);
    }
    const uses = limitsOf(file.rules).map(({ section, name, key, limit }) => ({
      ...limit,
      labels: { [section === "prefixes" ? "prefix" : "client"]: name, limit: key },
      used: used.get(limit) ?? (section === "clients" ? 0 : undefined),
      isRate: RATES.some((rate) => rate === key),
    }));
    return { isFileValid: file.error === undefined, uses };
  }

  stop(): void {
    this.#timer.clear();
    this.clients.release();
  }
}
