import type { Term } from "@kvorum/base";
import { Fifo } from "@kvorum/base";
import type { Entry } from "@kvorum/raft";

/** Proposals that go to the core together. `data[i]` belongs to `ids[i]`. */
export interface Proposals {
  readonly ids: readonly number[];
  readonly data: readonly Uint8Array[];
  /** Total size of `data`. */
  readonly bytes: number;
}

export interface SentProposalsOptions {
  /** True if the proposal is neither applied nor timed out. */
  readonly isPending: (id: number) => boolean;
  /** Above this size the oldest proposals are forgotten; if they are lost, they time out. */
  readonly bytesMax: number;
}

/**
 * Keeps the proposals that the core has accepted until they are applied, and detects lost ones.
 *
 * A proposal becomes an entry in the term in which it was accepted, or not at all
 * (`RawNode.propose`), and terms never decrease along the log. So once a member has applied the log
 * up to an entry of a later term, a proposal that it has not seen is lost for good. It can be
 * proposed again without being applied twice.
 */
export class SentProposals {
  readonly #options: SentProposalsOptions;
  /** Oldest first, so their terms never fall either. */
  readonly #sent = new Fifo<{ readonly term: Term; readonly proposals: Proposals }>();
  /**
   * Each batch's sequence number, keyed by its first data. Not a `Map` of the proposals: the tables
   * that a `Map` discards would keep their data alive until a full garbage collection.
   */
  readonly #numbers = new WeakMap<Uint8Array, number>();
  #addedCount = 0;
  #bytes = 0;

  constructor(options: SentProposalsOptions) {
    this.#options = options;
  }

  /** Total size of the kept proposals. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Records proposals that the core accepted in `term`. */
  add(proposals: Proposals, term: Term): void {
    this.#sent.push({ term, proposals });
    this.#numbers.set(proposals.data[0]!, this.#addedCount++);
    this.#bytes += proposals.bytes;
    while (this.#bytes > this.#options.bytesMax) this.#shift();
  }

  /** The proposals of which the core made these entries, if they are still kept. */
  find([first]: readonly Entry[]): Proposals | undefined {
    const number = first && this.#numbers.get(first.data);
    if (number === undefined) return undefined;
    const goneCount = this.#addedCount - this.#sent.length;
    return this.#sent.at(number - goneCount)?.proposals;
  }

  /** Drops the oldest batches that have no pending proposal. */
  trim(): void {
    const { isPending } = this.#options;
    while (this.#sent.length > 0 && !this.#sent.first!.proposals.ids.some(isPending)) this.#shift();
  }

  /**
   * Call when an entry of `term` has been applied.
   * @returns the proposals accepted in earlier terms; any that are still pending are lost
   */
  takeBefore(term: Term): Proposals[] {
    const before: Proposals[] = [];
    while (this.#sent.length > 0 && this.#sent.first!.term < term) before.push(this.#shift());
    return before;
  }

  /** Forgets all proposals after a snapshot, which may contain any of them unseen. */
  forget(): void {
    this.#sent.takeAll();
    this.#bytes = 0;
  }

  #shift(): Proposals {
    const { proposals } = this.#sent.shift()!;
    this.#bytes -= proposals.bytes;
    return proposals;
  }
}
