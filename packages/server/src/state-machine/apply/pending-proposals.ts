import type { ApiError, ResponseConsumer, WriteConsumer } from "@kvorum/api";
import { violated } from "@kvorum/base";
import type { AppliedResponse } from "./applied-response.ts";

/** Waits for one proposal. Exactly one of the methods is called, once. */
export interface ProposalOwner {
  /** When it began to wait, on the host's clock, if it has noted that already. */
  readonly startMs?: number;
  /** Identifies the client. Queued requests are served round-robin by client. */
  readonly client?: object;
  /** Decides how many records are read for the response at once. */
  readonly consumer?: ResponseConsumer;
  /** Nobody waits for the response any more, so the request may be dropped if not yet proposed. */
  readonly isOver?: boolean;
  /**
   * The request must no longer be proposed. If it already was, it gets a full response, unlike one
   * that `isOver`.
   */
  readonly isWithdrawn?: boolean;
  /** If true, the proposal is not resent after a broken connection to the leader. */
  readonly isResendUnsafe?: boolean;
  /**
   * True for the member's own proposals, which it retries itself. Such a proposal fails as soon as
   * a new term has a leader, since it may have been lost with the previous one.
   */
  readonly endsWithTerm?: boolean;
  applied(response: AppliedResponse): void;
  failed(error: ApiError): void;
}

/** Whether a proposal that no leader has is to be dropped. */
export function isUnwanted(owner: ProposalOwner | undefined): boolean {
  return owner?.isOver === true || owner?.isWithdrawn === true;
}

/** The consumer of a proposal's response; false if nobody waits for it. */
export function consumerOf(owner: ProposalOwner | undefined): WriteConsumer {
  return owner === undefined || owner.isOver ? false : (owner.consumer ?? {});
}

/** Empty slots before the oldest proposal are reclaimed once there are this many. */
const TRIM_SLOTS = 4_096;

/**
 * This member's in-flight proposals, by the low 48 bits of their id. Ids count up, so a proposal's
 * slot is its id's distance from the first slot: no hashing on the hot path.
 *
 * ```
 *  slots:  [ taken, taken, pending, taken, pending, pending ]
 *                          ^ head: the oldest
 * ```
 * All have the same time-out, so expiry checks only the oldest, and none needs a timer.
 */
export class PendingProposals {
  #slots: (ProposalOwner | undefined)[] = [];
  /** When each slot's owner began to wait. Plain numbers avoid an object per proposal. */
  #startsMs: number[] = [];
  /** Id of `#slots[0]`. */
  #firstId = 0;
  /** The core took the proposals up to this id; those above wait for a leader. */
  #acceptedTo = -1;
  #head = 0;
  #size = 0;

  get size(): number {
    return this.#size;
  }

  /** @param id above that of every proposal added before */
  add(id: number, owner: ProposalOwner, startMs: number): void {
    if (this.#size === 0) {
      this.#slots = [];
      this.#startsMs = [];
      this.#head = 0;
      this.#firstId = id;
    }
    const slot = id - this.#firstId;
    if (slot < this.#slots.length) violated(`proposal ids count up: ${id} comes late`);
    // Ids between two proposals were given to leases and reads.
    while (this.#slots.length < slot) {
      this.#slots.push(undefined);
      this.#startsMs.push(startMs);
    }
    this.#slots.push(owner);
    // A queued request may be older than those that overtook it, but expiry needs ascending times.
    const latestMs = slot === 0 ? startMs : this.#startsMs[slot - 1]!;
    this.#startsMs.push(Math.max(startMs, latestMs));
    this.#size++;
  }

  /** Records that the core has accepted all proposals up to `id`; it takes them in order. */
  acceptedTo(id: number): void {
    this.#acceptedTo = id;
  }

  /** Undefined once it is applied or timed out. */
  ownerOf(id: number): ProposalOwner | undefined {
    const slot = id - this.#firstId;
    return slot < this.#head ? undefined : this.#slots[slot];
  }

  /** The owner of an applied proposal, or undefined when it is another member's or timed out. */
  take(id: number): ProposalOwner | undefined {
    const slot = id - this.#firstId;
    const owner = this.#slots[slot];
    if (owner !== undefined) this.#remove(slot);
    return owner;
  }

  /** Removes every proposal that began before `startedBeforeMs` and hands it over. */
  expire(
    startedBeforeMs: number,
    onExpired: (owner: ProposalOwner, accepted: boolean, startMs: number) => void,
  ): void {
    for (;;) {
      const head = this.#head;
      const owner = this.#slots[head];
      const startMs = this.#startsMs[head];
      if (owner === undefined || startMs === undefined || startMs >= startedBeforeMs) return;
      const accepted = this.#firstId + head <= this.#acceptedTo;
      this.#remove(head);
      onExpired(owner, accepted, startMs);
    }
  }

  /** Removes the accepted proposals that have `endsWithTerm`, and passes each to `onEnded`. */
  endTerm(onEnded: (owner: ProposalOwner) => void): void {
    const ended: number[] = [];
    const { length } = this.#slots;
    for (let slot = this.#head; slot < length; slot++) {
      if (this.#firstId + slot > this.#acceptedTo) break;
      if (this.#slots[slot]?.endsWithTerm) ended.push(this.#firstId + slot);
    }
    for (const id of ended) onEnded(this.take(id)!);
  }

  /** Fails all proposals when the node stops. */
  failAll(makeError: () => ApiError): void {
    const all = this.#slots.slice(this.#head);
    this.#slots = [];
    this.#startsMs = [];
    this.#head = 0;
    this.#size = 0;
    for (const owner of all) owner?.failed(makeError());
  }

  #remove(slot: number): void {
    this.#slots[slot] = undefined;
    this.#size--;
    if (slot !== this.#head) return;
    while (this.#head < this.#slots.length && this.#slots[this.#head] === undefined) this.#head++;
    if (this.#head < TRIM_SLOTS || this.#head * 2 < this.#slots.length) return;
    this.#slots = this.#slots.slice(this.#head);
    this.#startsMs = this.#startsMs.slice(this.#head);
    this.#firstId += this.#head;
    this.#head = 0;
  }
}
