import { type ApiErrorName, apiError } from "@kvorum/api";
import type { Clock, Timer } from "@kvorum/base";
import { type ConfChange, ConfChangeType, type RawNode } from "@kvorum/raft";
import { serverLimits } from "../../shared/limits.ts";
import type { ProposalIds } from "../consensus/proposals/proposal-ids.ts";
import type { ConfChangeOutcome } from "./change-members.ts";

/** Who waits for a change; a gRPC call is one. */
export interface Caller {
  /** Nobody waits any more: a change that was not proposed yet never will be. */
  readonly cancelled: boolean;
  /** What the caller sent along, the auth token among it. */
  readonly metadata?: { get(name: string): string | undefined };
}

/** A caller that waits for this long. */
export function callerFor(clock: Clock, timeoutMs: number): Caller {
  const deadlineMs = clock.nowMs() + timeoutMs;
  return {
    get cancelled() {
      return clock.nowMs() >= deadlineMs;
    },
  };
}

export interface ConfChangesOptions {
  readonly node: Pick<RawNode, "leader" | "isLeader" | "proposeConfChange">;
  readonly ids: ProposalIds;
  readonly clock: Clock;
  /** How long a change that was handed over may be silent before it is proposed again. */
  readonly timeoutMs: number;
  readonly wake: () => void;
}

interface Waiting {
  readonly change: ConfChange;
  readonly check: () => ApiErrorName | undefined;
  readonly caller: Caller;
  readonly resolve: () => void;
  readonly reject: (error: Error) => void;
  /** It is in this member's own log, as the leader's. */
  isInLog: boolean;
  /** The core accepted it and it is not known to be lost, so it may still be applied. */
  isInFlight: boolean;
  /** When it is proposed again, on the clock's `nowMs`; 0 before the core took it. */
  againMs: number;
}

/** How often what waits is looked at. */
const RETRY_MS = 100;

/** Long enough that a proposal on its way to the leader has arrived there. */
const AFTER_LOSS_MS = 250;

/**
 * Conf changes requested by this member's clients. Each waits until it is applied here and has no
 * time-out of its own: the caller's deadline decides, and a proposed change may still be applied.
 *
 * ```
 *            checked            taken                      applied
 *   asked -----------> waiting --------> on its way --------------------> settled
 *             ^                              |
 *             +------------------------------+
 *               dropped by the leader, lost with it, or silent for too long
 * ```
 *
 * This member has one change in flight at a time. The leader also accepts only one at a time: a
 * change that closely follows another member's becomes an empty entry, and in etcd its caller waits
 * in vain. Here it is checked again, since the other change may have made it invalid, and then
 * proposed again.
 *
 * If the first proposal turns up after all, it is refused at apply time like any duplicate change.
 * A duplicate update would not be refused, and might undo a later update. So an update is not
 * proposed again merely because it is silent.
 */
export class ConfChanges {
  readonly #options: ConfChangesOptions;
  readonly #waiting = new Map<bigint, Waiting>();
  #timer: Timer | undefined;

  constructor(options: ConfChangesOptions) {
    this.#options = options;
  }

  /**
   * Resolves when the change is applied.
   * @param check why the change must not be made now, if so; asked before each proposal
   * @throws ApiError what `check` said, why the change was refused when applied, "stopped",
   *   "tooManyRequests"; "timeout" when it was proposed, is silent, and must not be proposed again
   */
  propose(
    change: Omit<ConfChange, "id">,
    { check, caller }: { readonly check: () => ApiErrorName | undefined; readonly caller: Caller },
  ): Promise<void> {
    const refusal = check();
    if (refusal !== undefined) return Promise.reject(apiError(refusal));
    if (this.#waiting.size >= serverLimits.confChangesWaitingMax) {
      return Promise.reject(apiError("tooManyRequests"));
    }
    const id = this.#options.ids.next();
    return new Promise((resolve, reject) => {
      const waiting: Waiting = {
        change: { ...change, id },
        check,
        caller,
        resolve,
        reject,
        isInLog: false,
        isInFlight: false,
        againMs: 0,
      };
      this.#waiting.set(id, waiting);
      this.#timer ??= this.#options.clock.every(RETRY_MS, () => this.retry());
      if (!this.#hasOneInFlight()) this.#offer(waiting);
    });
  }

  /** Offers what waits to the core: called when a leader appears and when entries were applied. */
  retry(): void {
    if (this.#waiting.size === 0) return;
    for (const [id, { caller }] of this.#waiting) {
      if (caller.cancelled) this.#settle(id, "timeout");
    }
    for (const [id, waiting] of this.#waiting) {
      if (this.#hasOneInFlight()) return;
      this.#offerAgain(id, waiting);
    }
  }

  /** A conf change was applied, this member's or another's. */
  applied(id: bigint, outcome: ConfChangeOutcome): void {
    this.#settle(id, outcome.ok ? undefined : outcome.error);
  }

  /**
   * An empty entry was applied.
   * @param opensTerm it is a new leader's first entry, so what earlier leaders did not commit is
   *   lost. Otherwise it replaces a conf change that the leader dropped, perhaps this member's.
   */
  emptyEntry({ opensTerm }: { readonly opensTerm: boolean }): void {
    const againMs = this.#options.clock.nowMs() + AFTER_LOSS_MS;
    for (const waiting of this.#waiting.values()) {
      if (waiting.isInLog && !opensTerm) continue;
      waiting.isInLog = false;
      waiting.isInFlight = false;
      waiting.againMs = Math.min(waiting.againMs, againMs);
    }
  }

  /** A leader's snapshot arrived. It may include proposed changes that were never seen here. */
  snapshotCame(): void {
    for (const [id, { againMs }] of this.#waiting) if (againMs > 0) this.#settle(id, "timeout");
  }

  stop(): void {
    for (const id of [...this.#waiting.keys()]) this.#settle(id, "stopped");
  }

  #hasOneInFlight(): boolean {
    const nowMs = this.#options.clock.nowMs();
    for (const { againMs } of this.#waiting.values()) if (nowMs < againMs) return true;
    return false;
  }

  #offerAgain(id: bigint, waiting: Waiting): void {
    const mayDouble = waiting.isInFlight && waiting.change.type === ConfChangeType.UpdateNode;
    const refusal = mayDouble ? "timeout" : waiting.check();
    if (refusal === undefined) this.#offer(waiting);
    // A refusal promises that nothing will happen, so a change in flight gets "timeout" instead.
    // The exception is "not leader", which sends a promotion on to the next leader.
    else this.#settle(id, waiting.isInFlight && refusal !== "notLeader" ? "timeout" : refusal);
  }

  #offer(waiting: Waiting): void {
    const { node, clock, timeoutMs, wake } = this.#options;
    if (node.leader === 0n || !node.proposeConfChange(waiting.change).ok) return;
    waiting.isInLog = node.isLeader;
    waiting.isInFlight = true;
    waiting.againMs = clock.nowMs() + timeoutMs;
    wake();
  }

  #settle(id: bigint, error: ApiErrorName | undefined): void {
    const waiting = this.#waiting.get(id);
    if (waiting === undefined) return;
    this.#waiting.delete(id);
    if (this.#waiting.size === 0) {
      this.#timer?.clear();
      this.#timer = undefined;
    }
    if (error === undefined) waiting.resolve();
    else waiting.reject(apiError(error));
  }
}
