import {
  type Clock,
  hexId,
  type LeaseId,
  type MemberId,
  messageOf,
  Semaphore,
  type Waiter,
} from "@kvorum/base";
import { serverLimits } from "../../shared/limits.ts";
import type { Logger } from "../../shared/observe/logger.ts";
import { KeptConnections } from "../peer/http/dialer.ts";
import { UrlPicker } from "../peer/http/url-picker.ts";
import type { PeerClient, Target } from "../peer/peer-client.ts";
import type { PeerKeepAliveResponse, PeerTimeToLiveResponse } from "../peer/peer-host.ts";
import { RenewalBatches } from "./renewal-batches.ts";

export interface LeaseForwarderOptions {
  readonly peerClient: Pick<PeerClient, "renewLeases" | "leaseKeepAlive" | "leaseTimeToLive">;
  /** The leader; undefined if there is none, or if this member is the leader. */
  readonly leader: () => Leader | undefined;
  /** Whether more than `leaseQuestionsMax` connections may be open. */
  readonly hasSpareDescriptors: () => boolean;
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Leader {
  readonly id: MemberId;
  readonly peerUrls: readonly string[];
}

type Question<Result> = (target: Target) => Promise<Result>;

/**
 * Forwards a follower's lease requests to the leader, without retries. Renewals are frequent and
 * urgent, so connections are reused, a Kvorum leader gets renewals in batches, and no request keeps
 * waiting for a former leader.
 *
 * A request resolves to undefined if it has no response by its deadline, on the clock's `nowMs`.
 */
export class LeaseForwarder {
  readonly #options: LeaseForwarderOptions;
  readonly #kept = new KeptConnections();
  readonly #picker = new UrlPicker([]);
  /** For questions about single leases. Bounded by clients' calls and `keepAlivesOpenMax`. */
  readonly #semaphore: Semaphore;
  readonly #batches: RenewalBatches;
  /** Assumed of each new leader, until it responds that it doesn't accept batches. */
  #takesBatches = true;

  constructor(options: LeaseForwarderOptions) {
    this.#options = options;
    this.#semaphore = new Semaphore(
      "lease_forwards",
      serverLimits.leaseQuestionsMax,
      options.clock,
    );
    this.#batches = new RenewalBatches({
      clock: options.clock,
      send: (ids, deadlineMs) => this.#ask(deadlineMs, (at) => this.#renewMany(at, ids)),
    });
  }

  async renew(id: LeaseId, deadlineMs: number): Promise<PeerKeepAliveResponse | undefined> {
    const ttlSeconds = this.#takesBatches ? await this.#batches.renew(id, deadlineMs) : 0;
    if (ttlSeconds === undefined) return undefined;
    if (ttlSeconds > 0) return { kind: "renewed", ttlSeconds };
    return this.#askQueued(deadlineMs, (at) => this.#options.peerClient.leaseKeepAlive(at, id));
  }

  timeToLive(
    asked: { readonly id: LeaseId; readonly withKeys: boolean },
    deadlineMs: number,
    caller?: Waiter,
  ): Promise<PeerTimeToLiveResponse | undefined> {
    const { peerClient } = this.#options;
    return this.#askQueued(deadlineMs, (at) => peerClient.leaseTimeToLive(at, asked), caller);
  }

  /** Aborts the requests in flight and closes the connections. Later requests reconnect. */
  hangUp(): void {
    this.#kept.close();
    this.#takesBatches = true;
    this.#semaphore.slots = serverLimits.leaseQuestionsMax;
  }

  async #renewMany(target: Target, ids: readonly LeaseId[]): Promise<readonly number[]> {
    const ttls = await this.#options.peerClient.renewLeases(target, ids);
    this.#takesBatches = ttls !== undefined;
    return ttls ?? ids.map(() => 0);
  }

  #askQueued<Result>(deadlineMs: number, question: Question<Result>, caller?: Waiter) {
    const semaphore = this.#semaphore;
    return semaphore.run(async () => {
      const response = await this.#ask(deadlineMs, question);
      // While others wait each response adds a slot, so the connections double with each round
      // trip.
      const mayGrow =
        semaphore.queueLength > 0 && semaphore.slots < serverLimits.leaseQuestionsGrownMax;
      if (!this.#options.hasSpareDescriptors()) semaphore.slots = serverLimits.leaseQuestionsMax;
      else if (response !== undefined && mayGrow) semaphore.slots++;
      return response;
    }, caller);
  }

  async #ask<Result>(deadlineMs: number, question: Question<Result>): Promise<Result | undefined> {
    const { clock, logger } = this.#options;
    const leader = this.#options.leader();
    if (leader === undefined) return undefined;
    if (!this.#picker.has(leader.peerUrls)) this.#picker.update(leader.peerUrls);
    const url = this.#picker.pick();
    const timeoutMs = Math.ceil(deadlineMs - clock.nowMs());
    if (url === undefined || timeoutMs <= 0) return undefined;
    try {
      return await question({ url, timeoutMs, kept: this.#kept });
    } catch (error) {
      if (this.#options.leader()?.id === leader.id) this.#picker.markUnreachable(url);
      const fields = { "member-id": hexId(leader.id), url, error: messageOf(error) };
      logger.debug("a member did not answer", fields);
      return undefined;
    }
  }
}
