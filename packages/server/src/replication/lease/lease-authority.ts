import { type ApiError, apiError } from "@kvorum/api";
import type { Clock, LeaseId } from "@kvorum/base";
import type { Waiter } from "../../shared/admission/work-queue.ts";
import type { Cluster } from "../../shared/cluster/cluster.ts";
import type { OpenedStore } from "../../state-machine/store/open-store.ts";
import type { Consensus } from "../consensus/consensus.ts";
import type { PeerTimeToLiveResponse } from "../peer/peer-host.ts";
import type { ReplicationOptions } from "../replication-options.ts";
import { LeaseForwarder } from "./lease-forwarder.ts";
import { PrimaryLeases } from "./primary-leases.ts";

/** @param outcome the granted TTL in seconds, 0 for a lease that is gone, or why nobody could say */
export type RenewalDone = (outcome: number | ApiError) => void;

type FoundLease = Extract<PeerTimeToLiveResponse, { kind: "found" }>;

interface Asker {
  readonly caller?: Waiter;
  /** The original deadline, if the request has already waited in a queue. */
  readonly deadlineMs?: number;
}

interface Attempt {
  readonly deadlineMs: number;
  /** The authority's epoch when the attempt began. */
  readonly epoch: number;
}

export interface LeaseAuthorityParts {
  readonly options: Pick<
    ReplicationOptions,
    "clock" | "logger" | "peerClient" | "hasSpareDescriptors"
  >;
  readonly opened: OpenedStore;
  readonly cluster: Cluster;
}

/** Pause before the same leader is asked again. Source: etcd LeaseRenew. */
const RETRY_MS = 50;
/**
 * The same without a leader, unless one is announced first; one that was lost only for a moment may
 * not be. Source: etcd's waitLeader, at the default election time-out.
 */
const LEADERLESS_RETRY_MS = 1_000;

/**
 * Leases live on the leader. This class asks the leader, local or remote, until it responds or the
 * request times out. On the leader itself a renewal is done before `renew` returns.
 */
export class LeaseAuthority {
  readonly #node: Consensus["node"];
  readonly #reads: Consensus["reads"];
  readonly #primary: PrimaryLeases;
  readonly #forwarder: LeaseForwarder;
  readonly #clock: Clock;
  readonly #timeoutMs: number;
  /** Wakes the requests that wait for their next attempt. */
  readonly #sleeping = new Set<() => void>();
  /** Counts the calls of `retryNow`, so that an attempt in flight notices one. */
  #epoch = 0;
  #isStopped = false;

  constructor({ options, opened, cluster }: LeaseAuthorityParts, consensus: Consensus) {
    const { node } = consensus;
    const { clock, logger, peerClient, hasSpareDescriptors = () => false } = options;
    this.#node = node;
    this.#reads = consensus.reads;
    this.#primary = new PrimaryLeases({ opened, clock, consensus });
    const leader = () =>
      this.#isStopped || node.isLeader ? undefined : cluster.member(node.leader);
    this.#forwarder = new LeaseForwarder({
      clock,
      logger,
      peerClient,
      leader,
      hasSpareDescriptors,
    });
    this.#clock = clock;
    this.#timeoutMs = consensus.requestTimeoutMs;
  }

  /** Until when the leader is asked for a request that arrives now, on the clock's `nowMs`. */
  deadlineMs(): number {
    return this.#clock.nowMs() + this.#timeoutMs;
  }

  /** Calls `done` once; its ApiError is noLeader | timeout | stopped. */
  renew(id: LeaseId, done: RenewalDone): void {
    this.#renewUntil(id, this.deadlineMs(), done);
  }

  /**
   * Undefined: there is no such lease. If the leader has sent keys, this member catches up first, so
   * that the caller's permission for them is checked against users and roles that are as new.
   * @throws ApiError noLeader | timeout | stopped | canceled
   */
  async timeToLive(
    id: LeaseId,
    withKeys: boolean,
    { caller, deadlineMs = this.deadlineMs() }: Asker = {},
  ): Promise<FoundLease | undefined> {
    for (;;) {
      const epoch = this.#epoch;
      const own = await this.#primary.timeToLive(id, withKeys, caller);
      const response =
        own.kind === "not-primary"
          ? await this.#forwarder.timeToLive({ id, withKeys }, deadlineMs, caller)
          : own;
      if (response?.kind === "found") {
        if (response !== own && response.keyChunks.length > 0) {
          await new Promise<void>((ready, failed) => this.#reads.wait({ ready, failed }));
        }
        return response;
      }
      if (response?.kind === "not-found") return undefined;
      if (caller?.cancelled) throw apiError("canceled");
      const failure = this.#failureAt(deadlineMs);
      if (failure !== undefined) throw failure;
      await new Promise<void>((resolve) => this.#retry({ deadlineMs, epoch }, resolve));
    }
  }

  /** The leader has changed: requests waiting for the previous leader are sent again. */
  leaderChanged(): void {
    this.#forwarder.hangUp();
    this.retryNow();
  }

  /** Repeats waiting requests without a pause, since they may succeed now. */
  retryNow(): void {
    this.#epoch++;
    for (const wake of this.#sleeping) wake();
  }

  /** What waits for the leader fails with "server stopped". */
  stop(): void {
    this.#isStopped = true;
    this.leaderChanged();
  }

  #renewUntil(id: LeaseId, deadlineMs: number, done: RenewalDone): void {
    const attempt = { deadlineMs, epoch: this.#epoch };
    this.#primary.renew(id, (outcome) => {
      if (outcome === "leaseNotFound") done(0);
      else if (outcome !== "notPrimaryLessor") done(outcome);
      else void this.#renewRemotely(id, attempt, done);
    });
  }

  async #renewRemotely(id: LeaseId, attempt: Attempt, done: RenewalDone): Promise<void> {
    const { deadlineMs } = attempt;
    const response = await this.#forwarder.renew(id, deadlineMs);
    if (response?.kind === "renewed") return done(response.ttlSeconds);
    if (response?.kind === "not-found") return done(0);
    const failure = this.#failureAt(deadlineMs);
    if (failure !== undefined) return done(failure);
    this.#retry(attempt, () => this.#renewUntil(id, deadlineMs, done));
  }

  /** Without a leader a request sleeps until there is one: thousands that poll delay the election. */
  #retry({ deadlineMs, epoch }: Attempt, again: () => void): void {
    if (epoch !== this.#epoch) {
      this.#clock.soon(again);
      return;
    }
    const wake = (): void => {
      timer.clear();
      this.#sleeping.delete(wake);
      this.#clock.soon(again);
    };
    const leftMs = Math.ceil(deadlineMs - this.#clock.nowMs());
    const pauseMs = this.#node.leader === 0n ? LEADERLESS_RETRY_MS : RETRY_MS;
    const timer = this.#clock.after(Math.min(leftMs, pauseMs), wake);
    this.#sleeping.add(wake);
  }

  /** The error that ends the retries; undefined to try again. */
  #failureAt(deadlineMs: number): ApiError | undefined {
    if (this.#isStopped) return apiError("stopped");
    if (this.#clock.nowMs() < deadlineMs) return undefined;
    return apiError(this.#node.leader === 0n ? "noLeader" : "timeout");
  }
}
