// Step 5 of the write path: propose.
import {
  ApiError,
  type ApiErrorName,
  apiError,
  encodeProposal,
  type ProposalField,
  type ProposalUser,
} from "@kvorum/api";
import type { Clock, Term } from "@kvorum/base";
import { Slab } from "@kvorum/mvcc";
import type { Entry, RawNode } from "@kvorum/raft";
import { serverLimits } from "../../../shared/limits.ts";
import {
  isUnwanted,
  PendingProposals,
  type ProposalOwner,
} from "../../../state-machine/apply/pending-proposals.ts";
import { InFlightProposals, isLarge } from "./in-flight-proposals.ts";
import type { ProposalIds } from "./proposal-ids.ts";
import { ProposalQueue } from "./proposal-queue.ts";
import { type Proposals, SentProposals } from "./sent-proposals.ts";

export interface ProposerOptions {
  readonly node: RawNode;
  readonly ids: ProposalIds;
  readonly clock: Clock;
  /** --max-request-bytes: the limit on one encoded entry. */
  readonly requestBytesMax: number;
  /** With this many bytes of requests waiting, more are refused; the default is in the limits. */
  readonly queuedBytesMax?: number | undefined;
  /** 5 s + 2 election time-outs */
  readonly requestTimeoutMs: number;
  /** The likely reason why a proposal made at `startMs` timed out; absent: unknown. */
  readonly timeoutCause?: (startMs: number) => ApiErrorName;
  /** Schedules the Ready loop. */
  readonly wake: () => void;
}

/** The proposer's metrics. */
export interface ProposerStat {
  pending: number;
  failed: number;
}

/**
 * Turns requests into entries. Proposals made in one turn of the event loop go to the core, and so
 * to the WAL, together; the Ready loop calls `flush` once a turn. While many or large proposals
 * are in flight, new requests wait unprocessed, so that no batch takes long and each request can
 * still be abandoned.
 *
 * A proposal waits here while there is no leader, or while the leader is handing over. On time-out
 * it fails with "context deadline exceeded" if it was never accepted, and otherwise with
 * "request timed out" and the presumed cause. Proposals lost with a leader go to the next leader
 * (`SentProposals`); the member's own proposals fail instead, see `endsWithTerm`.
 */
export class Proposer {
  readonly #options: ProposerOptions;
  readonly #pending = new PendingProposals();
  readonly #inFlight = new InFlightProposals();
  readonly #inFlightBytesMax: number;
  readonly #queuedBytesMax: number;
  readonly #waiting: ProposalQueue;
  readonly #sent: SentProposals;
  /** Proposals accepted in an earlier term; those still pending have to be proposed again. */
  #lost: Proposals[] = [];
  /** Entries are dropped from the Raft log in order, so they can share slabs. */
  readonly #memory = new Slab(serverLimits.proposalSlabBytes);
  #queuedIds: number[] = [];
  #queuedData: Uint8Array[] = [];
  #queuedBytes = 0;
  #failed = 0;
  #stopped = false;
  /** Term of the leader that accepted the newest proposals. */
  #term: Term = 0;
  /** An earlier leader has accepted proposals that may yet be applied, or have to be repeated. */
  #hasUnresolved = false;

  constructor(options: ProposerOptions) {
    this.#options = options;
    this.#queuedBytesMax = options.queuedBytesMax ?? serverLimits.proposalsQueuedBytesMax;
    this.#inFlightBytesMax = this.#queuedBytesMax * serverLimits.proposalsInFlightFraction;
    this.#waiting = new ProposalQueue(this.#queuedBytesMax, options.clock);
    const isPending = (id: number) => this.#pending.ownerOf(id) !== undefined;
    const bytesMax = this.#queuedBytesMax * serverLimits.proposalsKeptShare;
    this.#sent = new SentProposals({ isPending, bytesMax });
  }

  stat(): ProposerStat {
    return {
      pending: this.#pending.size + this.#waiting.size,
      failed: this.#failed + this.#waiting.failedCount,
    };
  }

  /**
   * Proposes a client's request by its wire bytes, which must not change until the owner is told.
   * @param user on whose behalf, with authentication on
   * @throws ApiError tooManyRequests | requestTooLarge | stopped; the owner is then not called
   */
  propose(
    field: ProposalField,
    request: Uint8Array,
    owner: ProposalOwner,
    user?: ProposalUser,
  ): void {
    const large = isLarge(request);
    if (this.#hasBudget(large) && this.#waiting.isEmpty(large)) {
      this.#propose(field, request, owner, user);
      return;
    }
    const { clock, requestBytesMax, wake } = this.#options;
    if (this.#stopped) throw apiError("stopped");
    if (request.length > requestBytesMax) throw apiError("requestTooLarge");
    const startMs = owner.startMs ?? clock.nowMs();
    this.#waiting.add({ field, request, owner, user, startMs });
    wake();
  }

  /** Proposes an encoded InternalRaftRequest whose header id has `low` as its low 48 bits. */
  proposeEncoded(low: number, data: Uint8Array, owner: ProposalOwner): void {
    const { node, requestBytesMax, clock, wake } = this.#options;
    if (this.#stopped) throw apiError("stopped");
    if (
      node.committedIndex > node.appliedIndex + serverLimits.applyGapEntriesMax ||
      this.#queuedIds.length >= serverLimits.proposalsWaitingMax ||
      this.#queuedBytes >= this.#queuedBytesMax
    ) {
      throw apiError("tooManyRequests");
    }
    if (data.length > requestBytesMax) throw apiError("requestTooLarge");
    this.#pending.add(low, owner, owner.startMs ?? clock.nowMs());
    this.#queuedIds.push(low);
    this.#queuedData.push(data);
    this.#queuedBytes += data.length;
    wake();
  }

  /** Passes the queued proposals to the core. They stay queued while there is no leader. */
  flush(): void {
    const { node } = this.#options;
    if (node.term !== this.#term && node.leader !== 0n) this.#beginTerm(node.term);
    if (this.#waiting.size > 0) this.#proposeWaiting();
    this.#sent.trim();
    if (this.#queuedIds.some(this.#isAbandoned)) this.#dropAbandoned();
    if (node.leader === 0n) return;
    if (this.#lost.length > 0) this.#repeatLost();
    const ids = this.#queuedIds;
    if (ids.length === 0) return;
    if (!this.#offer({ ids, data: this.#queuedData, bytes: this.#queuedBytes })) return;
    this.#queuedIds = [];
    this.#queuedData = [];
    this.#queuedBytes = 0;
    this.#pending.acceptedTo(ids[ids.length - 1]!);
  }

  /** The first entry of a term was applied. */
  termBegan(term: Term): void {
    this.#hasUnresolved = false;
    this.#lost = this.#lost.concat(this.#sent.takeBefore(term));
    if (this.#lost.length > 0) this.#options.wake();
  }

  /** Call when a leader's snapshot arrives. It hides which proposals were applied or lost. */
  snapshotCame(): void {
    this.#hasUnresolved = false;
    this.#sent.forget();
  }

  /** Whether the entries that the core forwarded in one message may yet have to be repeated. */
  keeps(entries: readonly Entry[]): boolean {
    return this.#sent.find(entries) !== undefined;
  }

  /** Picks the entries of one forwarded message that are resent after a broken connection. */
  awaitedOf(entries: readonly Entry[]): readonly Entry[] {
    const sent = this.#sent.find(entries);
    return entries.filter(({ data }, i) => {
      const owner = data === sent?.data[i] ? this.#pending.ownerOf(sent.ids[i]!) : undefined;
      return owner !== undefined && !isUnwanted(owner) && owner.isResendUnsafe !== true;
    });
  }

  /** True while requests are queued behind the in-flight proposals. */
  get hasQueuedRequests(): boolean {
    return this.#waiting.size > 0;
  }

  /** Bytes of those requests. */
  get queuedRequestBytes(): number {
    return this.#waiting.bytes;
  }

  /** Bytes waiting to be handed to the core. */
  get queuedBytes(): number {
    return this.#queuedBytes;
  }

  /** Bytes that the core has taken, and that stay in memory until they are applied. */
  get keptBytes(): number {
    return this.#sent.bytes;
  }

  /** The owner that waits for an applied entry with this id on this member. */
  take(high: number, low: number): ProposalOwner | undefined {
    if (high !== this.#options.ids.high) return undefined;
    this.#inFlight.applied(low);
    const owner = this.#pending.take(low);
    // The client has seen a failure, so etcd counts it as one.
    if (owner?.isOver === true) this.#failed++;
    return owner;
  }

  /** Fails what has waited too long; called every `timeoutCheckMs`. */
  expire(): void {
    const {
      node,
      clock,
      requestTimeoutMs,
      timeoutCause = () => "timeout" as const,
    } = this.#options;
    // A leader's proposals are in its log, but a forwarded one can be lost without a sign.
    if (!node.isLeader) this.#inFlight.forgetBefore(clock.nowMs() - requestTimeoutMs);
    this.#waiting.expire(clock.nowMs() - requestTimeoutMs);
    let neverAccepted = 0;
    this.#pending.expire(clock.nowMs() - requestTimeoutMs, (owner, accepted, startMs) => {
      this.#failed++;
      if (!accepted) neverAccepted++;
      owner.failed(apiError(accepted ? timeoutCause(startMs) : "deadlineExceeded"));
    });
    // Proposals that were never accepted are at the head of the queue. Their clients have been told
    // that they failed, so they must not be proposed.
    this.#queuedIds.splice(0, neverAccepted);
    for (const data of this.#queuedData.splice(0, neverAccepted)) this.#queuedBytes -= data.length;
  }

  /** Every waiting proposal fails with "server stopped", and so does each later one. */
  stop(): void {
    this.#stopped = true;
    this.#pending.failAll(() => apiError("stopped"));
    this.#waiting.failAll();
  }

  #propose(
    field: ProposalField,
    request: Uint8Array,
    owner: ProposalOwner,
    user: ProposalUser | undefined,
  ): void {
    const { ids } = this.#options;
    const low = ids.nextLow();
    const data = encodeProposal(this.#memory, { high: ids.high, low }, field, request, user);
    this.#inFlight.encoded(request, data);
    this.proposeEncoded(low, data, owner);
  }

  #hasBudget(large: boolean): boolean {
    if (this.#countInFlight() >= serverLimits.proposalsInFlightMax) return false;
    const bytesMax = this.#inFlightBytesMax;
    if (large) return this.#queuedBytes + this.#inFlight.largeBytes < bytesMax;
    // Small requests have a budget of the same size again, on top of what large ones can use.
    return this.#queuedBytes + this.#inFlight.bytes < 2 * bytesMax + this.#options.requestBytesMax;
  }

  /** Proposals that were lost on their way to the current leader stay pending, but don't count. */
  #countInFlight(): number {
    const { size } = this.#pending;
    if (this.#hasUnresolved || this.#lost.length > 0) return size;
    return Math.min(size, this.#queuedIds.length + this.#inFlight.count);
  }

  /** Proposes queued requests while the budget allows, alternating between the two lanes. */
  #proposeWaiting(): void {
    for (let goesOn = true; goesOn;) {
      const tookLarge = this.#hasBudget(true) && this.#proposeNext(true);
      goesOn = (this.#hasBudget(false) && this.#proposeNext(false)) || tookLarge;
    }
    if (this.#mayBeLost() && !this.#proposeNext(false)) this.#proposeNext(true);
  }

  /** A follower's proposals may never have reached the leader. Only a later one can show that. */
  #mayBeLost(): boolean {
    const { node, clock } = this.#options;
    if (node.isLeader || this.#queuedIds.length > 0) return false;
    return clock.nowMs() - this.#inFlight.lastTakenMs >= serverLimits.proposalProbeMs;
  }

  /** @returns false if the lane is empty */
  #proposeNext(large: boolean): boolean {
    const next = this.#waiting.take(large);
    if (next === undefined) return false;
    try {
      this.#propose(next.field, next.request, next.owner, next.user);
    } catch (error) {
      if (!(error instanceof ApiError)) throw error;
      next.owner.failed(error);
    }
    return true;
  }

  /** False if the core refuses. A refusal is temporary, or ends when a removed member stops. */
  #offer(proposals: Proposals): boolean {
    const { node, clock } = this.#options;
    if (!node.propose(proposals.data).ok) return false;
    this.#sent.add(proposals, node.term);
    this.#inFlight.add(proposals, clock.nowMs());
    return true;
  }

  readonly #isAbandoned = (id: number): boolean => isUnwanted(this.#pending.ownerOf(id));

  /** A write that its client has abandoned must not overwrite that client's later writes. */
  #dropAbandoned(): void {
    const queued = { ids: this.#queuedIds, data: this.#queuedData, bytes: this.#queuedBytes };
    const { ids, data, bytes } = this.#stillWanted([queued]);
    this.#queuedIds = ids;
    this.#queuedData = data;
    this.#queuedBytes = bytes;
  }

  /** Returns the proposals that somebody still waits for, and drops the others. */
  #stillWanted(lists: readonly Proposals[]) {
    const wanted = { ids: [] as number[], data: [] as Uint8Array[], bytes: 0 };
    for (const { ids, data } of lists) {
      for (const [i, id] of ids.entries()) {
        if (this.#isAbandoned(id)) this.#drop(id);
        if (this.#pending.ownerOf(id) === undefined) continue;
        wanted.ids.push(id);
        wanted.data.push(data[i]!);
        wanted.bytes += data[i]!.length;
      }
    }
    return wanted;
  }

  #repeatLost(): void {
    const again = this.#stillWanted(this.#lost);
    this.#lost = again.ids.length === 0 || this.#offer(again) ? [] : [again];
  }

  #beginTerm(term: Term): void {
    this.#term = term;
    this.#hasUnresolved ||= this.#inFlight.count > 0;
    this.#inFlight.forgetBefore(Number.POSITIVE_INFINITY);
    this.#pending.endTerm((owner) => owner.failed(apiError("leaderChanged")));
  }

  #drop(id: number): void {
    const owner = this.#pending.take(id);
    if (owner === undefined) return;
    this.#failed++;
    owner.failed(apiError("proposalDropped"));
  }
}
