import type { Clock } from "@kvorum/base";
import { type Slowed, sumSlowed } from "@kvorum/base/keyspace";
import type { AuthStore } from "../../../state-machine/auth/auth-store.ts";
import type { Counted, CountLimits } from "../call/client-shares.ts";
import { limitBounds } from "./limits.ts";
import { OTHER_CLIENTS, type Rule, type Rules } from "./parse-limits.ts";
import { RATES, Throttle, type WaitingBudget } from "./throttle.ts";

export interface ClientLimitsOptions {
  readonly file: { readonly rules: Pick<Rules, "clients"> };
  readonly auth: Pick<AuthStore, "isEnabled" | "adminRefusal">;
  readonly clock: Clock;
  readonly waiting: WaitingBudget;
}

/** Finds each client's limits, and keeps the throttles of the clients that have called lately. */
export class ClientLimits implements CountLimits {
  readonly throttles = new Map<string, Throttle>();
  readonly #options: ClientLimitsOptions;
  /** One entry for each check of the last minute, oldest first. */
  #slowed: { readonly atMs: number; readonly clients: readonly Slowed[] }[] = [];
  #checkedMs: number;

  constructor(options: ClientLimitsOptions) {
    this.#options = options;
    this.#checkedMs = options.clock.nowMs();
  }

  get isEmpty(): boolean {
    return this.#options.file.rules.clients.size === 0;
  }

  /** A client's own entry replaces that of the other clients, which never holds for root. */
  ruleOf(client: string): Rule<"clients"> | undefined {
    const { file, auth } = this.#options;
    const own = file.rules.clients.get(client.startsWith("fe80:") ? client.split("%")[0]! : client);
    if (own !== undefined || client === "root") return own;
    const isAdmin = auth.isEnabled && !auth.adminRefusal({ username: client, revision: 0 });
    return isAdmin ? undefined : file.rules.clients.get(OTHER_CLIENTS);
  }

  maxOf(kind: Counted, client: string): number | undefined {
    return this.ruleOf(client)?.[kind]?.max;
  }

  refused(kind: Counted, client: string): void {
    this.ruleOf(client)![kind]!.refusals++;
  }

  /** @returns undefined if the client has no rate */
  throttleOf(client: string): Throttle | undefined {
    const known = this.throttles.get(client);
    if (known !== undefined) return known;
    const rule = this.ruleOf(client);
    if (rule === undefined || !RATES.some((key) => key in rule)) return undefined;
    const throttle = new Throttle(this.#options);
    throttle.follow(rule);
    this.throttles.set(client, throttle);
    return throttle;
  }

  /** Call it periodically. It follows changes of the file and of roles, and measures the use. */
  check(): void {
    const nowMs = this.#options.clock.nowMs();
    const sinceMs = nowMs - limitBounds.recentMs;
    this.#slowed = this.#slowed.filter(({ atMs }) => atMs > sinceMs);
    this.#slowed.push({ atMs: nowMs, clients: this.#slowedSinceCheck() });
    for (const [client, throttle] of this.throttles) {
      throttle.follow(this.ruleOf(client));
      throttle.delayed = throttle.refused = 0;
      for (const rate of throttle.rates) rate.measure(Math.max(1, nowMs - this.#checkedMs));
      const isIdle = throttle.calledMs < sinceMs;
      if (isIdle && throttle.rates.every((rate) => rate.debtMs(nowMs) === 0))
        this.throttles.delete(client);
    }
    this.#checkedMs = nowMs;
  }

  /** The clients that were slowed in the last minute, those with most refusals first. */
  slowed(): Slowed[] {
    const all = [...this.#slowed.flatMap(({ clients }) => clients), ...this.#slowedSinceCheck()];
    return sumSlowed(all);
  }

  /** Lets all waiting calls go on, so that they don't delay the member's stop. */
  release(): void {
    for (const throttle of this.throttles.values()) throttle.follow(undefined);
  }

  #slowedSinceCheck(): Slowed[] {
    return [...this.throttles]
      .filter(([, { delayed, refused }]) => delayed + refused > 0)
      .map(([client, { delayed, refused }]) => ({ client, delayed, refused }));
  }
}
