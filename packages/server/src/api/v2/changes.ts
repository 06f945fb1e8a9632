import { ApiError, apiError, apiErrorName } from "@kvorum/api";
import { type Clock, Semaphore, type Timer, type Waiter } from "@kvorum/base";
import { Status } from "@kvorum/grpc";
import type { Logger } from "../../shared/observe/logger.ts";
import type { V2Access } from "./access.ts";
import { Batch, type BatchLimits } from "./batch.ts";
import type { V2Event } from "./event.ts";
import { Fairness } from "./fairness.ts";
import { type Basis, decideChange, decideExpiry, targetOf } from "./key-change.ts";
import type { KeyRequest } from "./key-request.ts";
import { v2Limits } from "./limits.ts";
import { INDEX, indexOf } from "./records.ts";
import type { Replica } from "./replica.ts";
import { V2Error } from "./v2-error.ts";

export interface ChangesOptions {
  readonly access: V2Access;
  readonly replica: Replica;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Heap of the keys above which changes that add to them are refused; absent: no limit. */
  readonly keysBytesMax?: number | undefined;
}

/** A client's change, from its arrival until its response. */
interface Change {
  readonly request: KeyRequest;
  /** Writes in the client's name. */
  readonly access: V2Access;
  readonly client: Waiter;
  /** Cancelled once the client has disconnected, or the request has timed out. */
  readonly waiter: Waiter;
  readonly resolve: (event: V2Event) => void;
  readonly reject: (error: unknown) => void;
}

/** How a batch is to be written. */
interface Write {
  readonly access: V2Access;
  /** Once it is cancelled, the transaction is dropped, unless a leader already has it. */
  readonly waiter?: Waiter;
  /** A refusal holds only if the replica was up to date. */
  readonly hasRefusals?: boolean;
}

/**
 * Writes this member's changes, one transaction at a time. A transaction is computed from the
 * replica, and succeeds only if no other came first; otherwise it is computed again. So the changes
 * of all members are totally ordered by their indexes.
 *
 * The change that holds the mutex takes along those in the queue that are independent of it and of
 * each other. Expiries that are due together share a transaction, too.
 */
export class Changes {
  readonly #options: ChangesOptions;
  readonly #limits: BatchLimits;
  readonly #expiry: Timer;
  readonly #fairness: Fairness;
  readonly #mutex: Semaphore;
  /** The changes in the mutex's queue, oldest first, each with the function that removes it. */
  readonly #queued = new Map<Change, () => void>();
  #expired = 0;
  #isExpiring = false;
  /** Why the last removal failed, as it was logged. */
  #refusal: string | undefined;
  #isStopped = false;

  constructor(options: ChangesOptions) {
    this.#options = options;
    const { access, keysBytesMax = Number.POSITIVE_INFINITY } = options;
    const { txnOpsMax, requestBytesMax } = access;
    this.#limits = { txnOpsMax, requestBytesMax, keysBytesMax };
    this.#mutex = new Semaphore("v2_changes", 1, options.clock);
    this.#fairness = new Fairness(options.replica);
    this.#expiry = options.clock.every(v2Limits.expiryCheckMs, () => {
      if (!this.#isExpiring) void this.#expire();
    });
  }

  /** Keys and directories that this member has removed when their time came. */
  get expired(): number {
    return this.#expired;
  }

  stop(): void {
    this.#isStopped = true;
    this.#expiry.clear();
  }

  /**
   * @param client cancelled once it has disconnected. Its change is then dropped, as after a
   *   timeout, since a late change would undo whatever the client did next.
   * @param access writes in the client's name
   * @returns the event, once this member's reads reflect it. @throws V2Error | ApiError
   */
  async make(request: KeyRequest, client: Waiter, access = this.#options.access): Promise<V2Event> {
    if (this.#mutex.queueLength >= v2Limits.changesWaitingMax) throw apiError("tooManyRequests");
    const { clock } = this.#options;
    const deadlineMs = clock.nowMs() + access.requestTimeoutMs;
    const waiter = {
      get cancelled() {
        return client.cancelled || clock.nowMs() >= deadlineMs;
      },
    };
    return new Promise((resolve, reject) => {
      const change = { request, access, client, waiter, resolve, reject };
      const begin = (hasMutex: boolean): void => {
        this.#queued.delete(change);
        if (hasMutex) void this.#takeTurn(change);
        else reject(cancellationOf(change));
      };
      if (this.#mutex.tryAcquire()) begin(true);
      else this.#queued.set(change, this.#mutex.enqueue(begin, waiter));
    });
  }

  /** Serves `first`, which holds the mutex, and the queued changes that can go with it. */
  async #takeTurn(first: Change): Promise<void> {
    let outcomes = new Map<Change, V2Event | V2Error>();
    try {
      await this.#fairness.yieldTurn();
      const commit = (candidates: readonly Change[]) =>
        this.#commit((batch) => {
          outcomes = this.#decide(batch, candidates);
          return this.#writeOf(outcomes);
        });
      await commit(this.#candidatesWith(first)).catch((error: unknown) => {
        // A prefix's limit refuses the whole transaction, but may concern only another change.
        const isOfLimit = error instanceof ApiError && error.code === Status.RESOURCE_EXHAUSTED;
        if (!isOfLimit || outcomes.size === 1) throw error;
        return commit([first]);
      });
      for (const [change, outcome] of outcomes) {
        this.#dequeue(change);
        if (outcome instanceof V2Error) change.reject(outcome);
        else change.resolve(outcome);
      }
      if (!outcomes.has(first)) first.reject(cancellationOf(first));
    } catch (error) {
      // A refused change had no part in the transaction. It stays queued, and is decided again.
      for (const change of new Set([first, ...writersOf(outcomes)])) {
        this.#dequeue(change);
        const isCancelled = error instanceof ApiError && change.waiter.cancelled;
        change.reject(isCancelled ? cancellationOf(change) : error);
      }
    } finally {
      this.#mutex.release();
    }
  }

  /** An audit line names one client, so with the audit log each change has its own transaction. */
  #candidatesWith(first: Change): Change[] {
    const candidates = [first];
    if (this.#options.access.isAudited) return candidates;
    for (const change of this.#queued.keys()) {
      if (candidates.push(change) >= v2Limits.batchChangesMax) break;
    }
    return candidates;
  }

  #dequeue(change: Change): void {
    this.#queued.get(change)?.();
    this.#queued.delete(change);
  }

  /** Fills the batch. A candidate that gets no outcome has to wait for a later turn. */
  #decide(batch: Batch, candidates: readonly Change[]): Map<Change, V2Event | V2Error> {
    const outcomes = new Map<Change, V2Event | V2Error>();
    for (const change of candidates) {
      const { basis } = batch;
      if (change.waiter.cancelled || batch.affects(targetOf(basis, change.request))) continue;
      try {
        const event = this.#fitting(basis, decideChange(basis, change.request));
        if (!batch.add(event)) break;
        outcomes.set(change, event);
      } catch (error) {
        if (!(error instanceof V2Error)) throw error;
        outcomes.set(change, error);
      }
    }
    return outcomes;
  }

  #writeOf(outcomes: ReadonlyMap<Change, V2Event | V2Error>): Write {
    const writers = writersOf(outcomes);
    return {
      access: writers.length === 1 ? writers[0]!.access : this.#options.access,
      waiter: {
        get cancelled() {
          return writers.some(({ waiter }) => waiter.cancelled);
        },
      },
      hasRefusals: writers.length < outcomes.size,
    };
  }

  /** The keys are on the heap, and a member with too many could not start again. @throws V2Error */
  #fitting({ tree, index }: Basis, event: V2Event): V2Event {
    const { keysBytesMax } = this.#limits;
    const { node, prevNode } = event;
    const adds =
      prevNode === undefined || (node.value ?? "").length > (prevNode.value ?? "").length;
    if (!adds || tree.heapBytes < keysBytesMax) return event;
    const reason = `the v2 keys fill their ${keysBytesMax} bytes of the member's memory: delete some, or give it more memory`;
    throw new V2Error(300, reason, index);
  }

  /**
   * @param fill is called again with a new batch whenever the last one was not written
   * @returns the events that were written, once the replica has them
   */
  async #commit(fill: (batch: Batch) => Write): Promise<readonly V2Event[]> {
    const { replica, clock } = this.#options;
    const { lastJump } = this.#options.access;
    // From the second attempt on the replica is at least as new as the requests.
    for (let attempt = 1; ;) {
      if (this.#isStopped) throw apiError("stopped");
      const { basis } = replica;
      const batch = new Batch(basis, this.#limits, replica.eventsToKeep());
      const { access, waiter, hasRefusals } = fill(batch);
      const { events } = batch;
      if (events.length === 0) {
        // A refused request may be valid after a change that this member has not seen yet.
        if (!hasRefusals || attempt++ > 1 || (await replica.confirm(basis.index))) return events;
        continue;
      }
      const sentMs = clock.nowMs();
      const isRemoval = events.every(({ action }) => REMOVALS.has(action));
      const response = await access
        .txn(this.#fairness.added(batch.txn(lastJump), attempt), waiter, { isRemoval })
        .catch((error: unknown) => {
          if (!waiter?.cancelled || !wasDropped(error)) throw error;
        });
      // One client has gone. The changes of the others are written without it.
      if (response === undefined) continue;
      const { succeeded, responses } = response;
      if (succeeded) {
        const { index } = batch.basis;
        this.#fairness.made({ index, tookMs: clock.nowMs() - sentMs }, responses);
        await replica.reached(index);
        return events;
      }
      const found = responses[0]?.response;
      const current = indexOf(found?.$case === "responseRange" ? found.value.kvs : [], lastJump);
      if (current === basis.index) {
        throw new V2Error(300, `the key ${INDEX} of the v3 store holds no index`);
      }
      await replica.catchUp(basis.index, current);
      attempt++;
    }
  }

  /** Removals take their turns among the changes of clients. */
  async #expire(): Promise<void> {
    this.#isExpiring = true;
    try {
      while (await this.#mutex.run(() => this.#removeInTurn()));
    } catch (error) {
      if (!(error instanceof ApiError || error instanceof V2Error)) throw error;
      // It is tried again, and later ones wait behind it.
      if (error.message !== this.#refusal && !this.#isStopped) {
        this.#options.logger.warn("keys of the v2 API can't expire", { error: error.message });
      }
      this.#refusal = error.message;
    } finally {
      this.#isExpiring = false;
    }
  }

  /**
   * While more is due, a turn has a transaction for each change that waits, since each of those may
   * leave something to expire; `expiryWritesMax` at most.
   * @returns whether it ended with a removal
   */
  async #removeInTurn(): Promise<boolean> {
    for (let left = Math.min(this.#mutex.queueLength, v2Limits.expiryWritesMax - 1); ; left--) {
      let isFull = false;
      await this.#fairness.yieldTurn();
      const events = await this.#commit((batch) => {
        isFull = this.#addExpiries(batch);
        return { access: this.#options.access };
      });
      if (events.length === 0) return false;
      this.#expired += events.length;
      this.#refusal = undefined;
      if (left <= 0 || !isFull) return true;
    }
  }

  /**
   * The leader removes expired nodes at once; followers remove any that it leaves behind.
   * @returns whether more may be due than the batch could take
   */
  #addExpiries(batch: Batch): boolean {
    const { access, replica } = this.#options;
    const { leader, isAuthEnabled } = access.standing();
    if (!replica.isLoaded || isAuthEnabled || leader === 0n) return false;
    const graceMs = leader === access.memberId ? 0 : v2Limits.expiryGraceMs;
    const { tree, nowMs } = batch.basis;
    const due = tree.expiredAt(nowMs - graceMs, v2Limits.batchChangesMax);
    for (const node of due) {
      // A directory takes its keys with it, and those must get no event afterwards.
      if (batch.writesParentOf(node.path)) continue;
      if (!batch.add(decideExpiry(batch.basis, node))) return true;
    }
    return due.length === v2Limits.batchChangesMax;
  }
}

const REMOVALS: ReadonlySet<V2Event["action"]> = new Set(["delete", "compareAndDelete", "expire"]);

function writersOf(outcomes: ReadonlyMap<Change, V2Event | V2Error>): Change[] {
  return [...outcomes.keys()].filter((change) => !(outcomes.get(change) instanceof V2Error));
}

function cancellationOf({ client }: Change): ApiError {
  return apiError(client.cancelled ? "contextCanceled" : "timeout");
}

/** Whether a transaction is certain never to be applied. After other errors it still may be. */
function wasDropped(error: unknown): boolean {
  const name = error instanceof ApiError ? apiErrorName(error.message) : undefined;
  return name === "canceled" || name === "proposalDropped";
}
