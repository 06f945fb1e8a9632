import { ApiError, apiError } from "@kvorum/api";
import { type Clock, Semaphore, type Timer, waiterOf } from "@kvorum/base";
import type { Logger } from "../observe/logger.js";
import type { V2Access } from "./access.js";
import { charactersOf, type V2Event } from "./event.js";
import { Fairness } from "./fairness.js";
import { type Basis, decideChange, decideExpiry } from "./key-change.js";
import type { KeyRequest } from "./key-request.js";
import { v2Limits } from "./limits.js";
import { INDEX, indexOf, txnOf } from "./records.js";
import type { Replica } from "./replica.js";
import { V2Error } from "./v2-error.js";

const INVALID_ARGUMENT = 3;

export interface ChangesOptions {
  readonly access: V2Access;
  readonly replica: Replica;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Heap of the keys above which changes that add to them are refused; absent: no limit. */
  readonly keysBytesMax?: number | undefined;
}

/**
 * Makes changes one at a time. Each is computed from this member's replica and written as one
 * transaction, which succeeds only if no other change came first; otherwise it is computed again.
 * So the changes of all members are totally ordered by their indexes. Expiries that are due
 * together share a transaction, each with its own index and event.
 */
export class Changes {
  readonly #options: ChangesOptions;
  readonly #expiry: Timer;
  readonly #fairness: Fairness;
  readonly #mutex: Semaphore;
  #expired = 0;
  #isExpiring = false;
  /** Why the last removal failed, as it was logged. */
  #refusal: string | undefined;
  #isStopped = false;

  constructor(options: ChangesOptions) {
    this.#options = options;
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
   * @param giveUp aborted by the caller if its client disconnects, and here on timeout: a late
   *   change would undo whatever the client did next
   * @param access writes in the client's name
   * @returns the event, once this member's reads reflect it. @throws V2Error | ApiError
   */
  async make(
    request: KeyRequest,
    giveUp: AbortController,
    access = this.#options.access,
  ): Promise<V2Event> {
    if (this.#mutex.queueLength >= v2Limits.changesWaitingMax) throw apiError("tooManyRequests");
    const { clock } = this.#options;
    const timer = clock.after(access.requestTimeoutMs, () => giveUp.abort(apiError("timeout")));
    try {
      const decide = (basis: Basis) => [this.#fitting(basis, decideChange(basis, request))];
      const { signal } = giveUp;
      const events = await this.#mutex.run(
        () => this.#commit(decide, signal, access),
        waiterOf(signal),
      );
      if (events === undefined) throw signal.reason;
      return events[0]!;
    } finally {
      timer.clear();
    }
  }

  /** The keys are on the heap, and a member with too many could not start again. @throws V2Error */
  #fitting({ tree, index }: Basis, event: V2Event): V2Event {
    const { keysBytesMax = Number.POSITIVE_INFINITY } = this.#options;
    const { node, prevNode } = event;
    const adds =
      prevNode === undefined || (node.value ?? "").length > (prevNode.value ?? "").length;
    if (!adds || tree.heapBytes < keysBytesMax) return event;
    const reason = `the v2 keys fill their ${keysBytesMax} bytes of the member's memory: delete some, or give it more memory`;
    throw new V2Error(300, reason, index);
  }

  /** @param decide returns no event if there is nothing to do */
  async #commit(
    decide: (basis: Basis) => V2Event[],
    signal?: AbortSignal,
    access = this.#options.access,
  ): Promise<V2Event[]> {
    const { replica, clock } = this.#options;
    await this.#fairness.yieldTurn();
    // From the second attempt on the replica is at least as new as the request.
    for (let attempt = 1; ; attempt++) {
      if (this.#isStopped) throw apiError("stopped");
      signal?.throwIfAborted();
      const { basis } = replica;
      let events: V2Event[];
      try {
        events = decide(basis);
      } catch (error) {
        // The request may be valid after a change that this member has not seen yet.
        const isFinal = !(error instanceof V2Error) || attempt > 1;
        if (isFinal || (await replica.confirm(basis.index))) throw error;
        continue;
      }
      if (events.length === 0) return events;
      const txn = txnOf(basis.index, basis.tree, events);
      const sentMs = clock.nowMs();
      const { succeeded, responses } = await access.txn(this.#fairness.added(txn, attempt), signal);
      if (succeeded) {
        const index = basis.index + events.length;
        this.#fairness.made({ index, tookMs: clock.nowMs() - sentMs }, responses);
        await replica.reached(index);
        return events;
      }
      const found = responses[0]?.response;
      const current = indexOf(found?.$case === "responseRange" ? found.value.kvs : []);
      if (current === basis.index) {
        throw new V2Error(300, `the key ${INDEX} of the v3 store holds no index`);
      }
      await replica.catchUp(basis.index, current);
    }
  }

  /** Removals take their turns among the changes of clients. */
  async #expire(): Promise<void> {
    this.#isExpiring = true;
    try {
      await this.#removeExpired(v2Limits.expiriesMax);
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

  /** @param count the most in one transaction */
  async #removeExpired(count: number): Promise<void> {
    try {
      while (await this.#mutex.run(() => this.#removeInTurn(count)));
    } catch (error) {
      // A low --max-txn-ops or --max-request-bytes may still admit a smaller transaction.
      const isTooLarge = error instanceof ApiError && error.code === INVALID_ARGUMENT;
      if (!isTooLarge || count === 1) throw error;
      await this.#removeExpired(Math.ceil(count / 2));
    }
  }

  /**
   * While more is due, a turn has a transaction for each change that waits, since each of those may
   * leave something to expire; `expiryWritesMax` at most.
   * @returns whether it ended with a removal
   */
  async #removeInTurn(count: number): Promise<boolean> {
    for (let left = Math.min(this.#mutex.queueLength, v2Limits.expiryWritesMax - 1); ; left--) {
      const events = await this.#commit((basis) => this.#nextExpiries(basis, count));
      if (events.length === 0) return false;
      this.#expired += events.length;
      this.#refusal = undefined;
      if (left <= 0 || (events.length < count && !endsWrite(events))) return true;
    }
  }

  /** The leader removes expired nodes at once; followers remove any that it leaves behind. */
  #nextExpiries(basis: Basis, count: number): V2Event[] {
    const { access, replica } = this.#options;
    const { leader, isAuthEnabled } = access.standing();
    if (!replica.isLoaded || isAuthEnabled || leader === 0n) return [];
    const graceMs = leader === access.memberId ? 0 : v2Limits.expiryGraceMs;
    const events: V2Event[] = [];
    for (const node of basis.tree.expiredAt(basis.nowMs - graceMs, count)) {
      events.push(decideExpiry({ ...basis, index: basis.index + events.length }, node));
      if (endsWrite(events)) break;
    }
    return events;
  }
}

/** A directory takes its keys with it, and those must get no event afterwards. */
function endsWrite(expiries: readonly V2Event[]): boolean {
  const characters = expiries.reduce((sum, event) => sum + charactersOf(event), 0);
  return expiries.at(-1)!.prevNode?.dir === true || characters >= v2Limits.expiryCharactersMax;
}
