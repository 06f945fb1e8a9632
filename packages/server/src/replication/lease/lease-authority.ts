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

export interface LeaseAuthorityParts {
  readonly options: Pick<
    ReplicationOptions,
    "clock" | "logger" | "peerClient" | "hasSpareDescriptors"
  >;
  readonly opened: OpenedStore;
  readonly cluster: Cluster;
}

/** Pause before the leader is asked again. Source: etcd LeaseRenew. */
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
  /** Wakes the requests that wait for a leader. */
  readonly #leaderless = new Set<() => void>();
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
      await new Promise<void>((resolve) => this.#retry(deadlineMs, resolve));
    }
  }

  /** The leader has changed: requests waiting for the previous leader are sent again. */
  leaderChanged(): void {
    this.#forwarder.hangUp();
    for (const wake of this.#leaderless) wake();
  }

  /** What waits for the leader fails with "server stopped". */
  stop(): void {
    this.#isStopped = true;
    this.leaderChanged();
  }

  #renewUntil(id: LeaseId, deadlineMs: number, done: RenewalDone): void {
    this.#primary.renew(id, (outcome) => {
      if (outcome === "leaseNotFound") done(0);
      else if (outcome !== "notPrimaryLessor") done(outcome);
      else void this.#renewRemotely(id, deadlineMs, done);
    });
  }

  async #renewRemotely(id: LeaseId, deadlineMs: number, done: RenewalDone): Promise<void> {
    const response = await this.#forwarder.renew(id, deadlineMs);
    if (response?.kind === "renewed") return done(response.ttlSeconds);
    if (response?.kind === "not-found") return done(0);
    const failure = this.#failureAt(deadlineMs);
    if (failure !== undefined) return done(failure);
    this.#retry(deadlineMs, () => this.#renewUntil(id, deadlineMs, done));
  }

  /** Without a leader a request sleeps until there is one: thousands that poll delay the election. */
  #retry(deadlineMs: number, again: () => void): void {
    if (this.#node.leader !== 0n) {
      this.#clock.after(RETRY_MS, again);
      return;
    }
    const wake = (): void => {
      timer.clear();
      this.#leaderless.delete(wake);
      this.#clock.soon(again);
    };
    const leftMs = Math.ceil(deadlineMs - this.#clock.nowMs());
    const timer = this.#clock.after(Math.min(leftMs, LEADERLESS_RETRY_MS), wake);
    this.#leaderless.add(wake);
  }

  /** The error that ends the retries; undefined to try again. */
  #failureAt(deadlineMs: number): ApiError | undefined {
    if (this.#isStopped) return apiError("stopped");
    if (this.#clock.nowMs() < deadlineMs) return undefined;
    return apiError(this.#node.leader === 0n ? "noLeader" : "timeout");
  }
}
