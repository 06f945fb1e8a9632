import { type Clock, goDuration, hexId, type MemberId } from "@kvorum/base";
import { respondNotFound } from "../../shared/http/respond.ts";
import type { V2Access } from "./access.ts";
import { admitMethods, type Exchange, respondJson, respondMessage } from "./exchange.ts";

export interface StatsHandlerOptions {
  readonly access: V2Access;
  readonly clock: Clock;
  /** The body of /v2/stats/store. */
  readonly store: () => string;
}

export const STATS_PATH = "/v2/stats/";

/** How often to check for a new leader, so as to report since when it has led. */
const LEADER_CHECK_MS = 1_000;

/** Serves /v2/stats. Peer traffic is counted in /metrics and reported as 0 here. */
export class StatsHandler {
  readonly #options: StatsHandlerOptions;
  readonly #startMs: number;
  readonly #timer: { clear(): void };
  #leader: MemberId = 0n;
  #leaderSinceMs: number;

  constructor(options: StatsHandlerOptions) {
    this.#options = options;
    this.#startMs = options.clock.wallMs();
    this.#leaderSinceMs = this.#startMs;
    this.#timer = options.clock.every(LEADER_CHECK_MS, () => this.#check());
  }

  stop(): void {
    this.#timer.clear();
  }

  async serve(exchange: Exchange): Promise<void> {
    const name = exchange.path.slice(STATS_PATH.length);
    if (name !== "self" && name !== "leader" && name !== "store") {
      respondNotFound(exchange.response);
    } else if (admitMethods(exchange, ["GET"])) {
      if (name === "store") respondJson(exchange, 200, this.#options.store());
      else if (name === "self") respondJson(exchange, 200, await this.#self());
      else await this.#leaderStats(exchange);
    }
  }

  async #self(): Promise<string> {
    const { access, clock } = this.#options;
    this.#check();
    const members = await access.members();
    const uptimeMs = clock.wallMs() - this.#leaderSinceMs;
    return JSON.stringify({
      name: members.find(({ ID }) => ID === access.memberId)?.name ?? "",
      id: hexId(access.memberId),
      state: this.#leader === access.memberId ? "StateLeader" : "StateFollower",
      startTime: new Date(this.#startMs).toISOString(),
      leaderInfo: {
        leader: this.#leader === 0n ? "" : hexId(this.#leader),
        uptime: goDuration(uptimeMs),
        startTime: new Date(this.#leaderSinceMs).toISOString(),
      },
      recvAppendRequestCnt: 0,
      sendAppendRequestCnt: 0,
    });
  }

  async #leaderStats(exchange: Exchange): Promise<void> {
    const { access } = this.#options;
    if (access.standing().leader !== access.memberId) {
      respondMessage(exchange, 403, "not current leader");
      return;
    }
    const others = (await access.members()).filter(({ ID }) => ID !== access.memberId);
    const followers = Object.fromEntries(others.map(({ ID }) => [hexId(ID), NOTHING_COUNTED]));
    respondJson(exchange, 200, JSON.stringify({ leader: hexId(access.memberId), followers }));
  }

  #check(): void {
    const { leader } = this.#options.access.standing();
    if (leader === this.#leader) return;
    this.#leader = leader;
    this.#leaderSinceMs = this.#options.clock.wallMs();
  }
}

const NOTHING_COUNTED = {
  latency: { current: 0, average: 0, standardDeviation: 0, minimum: 0, maximum: 0 },
  counts: { fail: 0, success: 0 },
};
