// Step 8 of the write path: applies entries in order, skipping those up to consistentIndex.
// It is also step 7 of the start, which replays the WAL.

import { type DecodedProposal, decodeProposal, type WriteConsumer } from "@kvorum/api";
import {
  assert,
  type Clock,
  Fifo,
  type LogIndex,
  type Term,
  throttledMs,
  violated,
} from "@kvorum/base";
import { type ConfChange, decodeConfChange, type Entry, EntryType } from "@kvorum/raft";
import { serverLimits } from "../../shared/limits.ts";
import type { AppliedResponse } from "./applied-response.ts";
import { isRefusal } from "./applier.ts";
import { consumerOf, type ProposalOwner } from "./pending-proposals.ts";

export interface ApplyLoopOptions {
  readonly clock: Clock;
  /** The last entry that the engine already holds. */
  readonly consistentIndex: LogIndex;
  readonly consistentTerm: Term;
  /** As `Applier.prepare`: false if the entry needs another time slice before `apply`. */
  readonly prepare: (proposal: DecodedProposal, consumer: WriteConsumer) => boolean;
  readonly apply: (
    proposal: DecodedProposal,
    index: LogIndex,
    consumer: WriteConsumer,
  ) => AppliedResponse;
  /** The proposer of an entry on this member, if it still waits. */
  readonly takeOwner: (high: number, low: number) => ProposalOwner | undefined;
  readonly applyConfChange: (change: ConfChange, index: LogIndex) => void;
  /** An entry without data: a leader's first, or the stand-in for a conf change that it dropped. */
  readonly onEmptyEntry: (entry: { readonly term: Term; readonly opensTerm: boolean }) => void;
  /**
   * Called just before each entry's effects become visible, and in the same turn, so that its
   * position and effects commit together.
   */
  readonly onEntry: (entry: Entry) => void;
  /** Backpressure from the store: while true, entries wait. Polled every millisecond. */
  readonly underPressure: (queuedBytes: number) => boolean;
  /** If true, the time slice ends, because all writes of one slice go into one commit. */
  readonly isCommitFull: () => boolean;
  /**
   * A time slice ends after this much data from the member's own clients. Other entries don't
   * count: their writers would not slow down, so the member would fall behind.
   */
  readonly turnBytesMax: () => number;
  /** Entries up to here are applied; called once a batch. */
  readonly onApplied: (index: LogIndex) => void;
  /**
   * Reports each entry's result and duration.
   * @param response undefined if the request was refused
   */
  readonly onOutcome: (
    proposal: DecodedProposal,
    response: AppliedResponse | undefined,
    tookMs: number,
  ) => void;
  /** An entry was only partly applied. The loop stops, and its effects must not be committed. */
  readonly onFault: (error: unknown) => void;
}

/** Replaces the store's content; resolves to the position that the new content stands for. */
export type Install = () => Promise<{ readonly index: LogIndex; readonly term: Term }>;

interface QueuedInstall {
  readonly install: Install;
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

/** A long entry that goes on in the next turn. */
interface UnfinishedEntry {
  readonly entry: Entry;
  readonly proposal: DecodedProposal;
  readonly owner: ProposalOwner | undefined;
  readonly startMs: number;
}

/**
 * Applies committed entries in order, each exactly once. `appliedIndex` moves in the same turn as
 * the entry's effects, so an engine commit always holds both or neither. Replay after a crash
 * therefore begins right after the last entry that the engine has.
 *
 * A long entry is prepared over several turns, while Raft goes on. Nothing of it is visible before
 * its last turn: until then the member is at the previous entry, for every purpose.
 */
export class ApplyLoop {
  readonly #options: ApplyLoopOptions;
  readonly #queue = new Fifo<readonly Entry[] | QueuedInstall>();
  #fault: { readonly error: unknown } | undefined;
  #head = 0;
  /** It has left the queue, and comes before all that is in it. */
  #unfinished: UnfinishedEntry | undefined;
  /** Total size of the queued entries. */
  #queuedBytes = 0;
  #lastQueued: LogIndex = 0;
  #waiting = false;
  #stopped = false;
  /** When the previous entry finished. */
  #nowMs = 0;
  #sliceEndMs = 0;
  #sliceBytesLeft = 0;
  #appliedIndex: LogIndex;
  #appliedTerm: Term;

  constructor(options: ApplyLoopOptions) {
    this.#options = options;
    this.#appliedIndex = options.consistentIndex;
    this.#appliedTerm = options.consistentTerm;
  }

  get appliedIndex(): LogIndex {
    return this.#appliedIndex;
  }

  get appliedTerm(): Term {
    return this.#appliedTerm;
  }

  /** Whether a long entry is being prepared, between two of its time slices. */
  get isEntryUnfinished(): boolean {
    return this.#unfinished !== undefined;
  }

  /** Committed entries, in log order. */
  push(entries: readonly Entry[]): void {
    this.#queue.push(entries);
    this.#lastQueued = entries.at(-1)?.index ?? this.#lastQueued;
    for (const { data } of entries) this.#queuedBytes += data.length;
    if (!this.#waiting) this.#run();
  }

  /** Queues the install of a leader's snapshot behind the entries that came before it. */
  install(install: Install): Promise<void> {
    if (this.#fault !== undefined) return Promise.reject(this.#fault.error);
    return new Promise((resolve, reject) => {
      this.#queue.push({ install, resolve, reject });
      if (!this.#waiting) this.#run();
    });
  }

  /** Completes an unfinished entry at once, since the store can't commit or close with half of it. */
  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    if (this.#unfinished === undefined) return;
    try {
      this.#finish(this.#unfinished);
    } catch (error) {
      this.#fail(error);
    }
  }

  #run = (): void => {
    this.#waiting = false;
    if (this.#stopped) return;
    const { onApplied, clock } = this.#options;
    this.#nowMs = clock.nowMs();
    this.#sliceEndMs = this.#nowMs + serverLimits.applyTurnMsMax;
    // Short time slices must not let the queue grow until clients are refused.
    const isLong = this.#lastQueued - this.#appliedIndex > serverLimits.applyGapEntriesMax / 2;
    this.#sliceBytesLeft = isLong ? Number.POSITIVE_INFINITY : this.#options.turnBytesMax();
    try {
      if (this.#unfinished !== undefined) this.#resume(this.#unfinished);
      else if (this.#applyQueued() === "installing") return;
    } catch (error) {
      this.#fail(error);
      return;
    }
    onApplied(this.#appliedIndex);
  };

  #applyQueued(): "installing" | undefined {
    let budget: number = serverLimits.applyEntriesPerTurnMax;
    while (this.#unfinished === undefined) {
      const next = this.#queue.first;
      if (next === undefined) return undefined;
      if ("install" in next) {
        this.#install(next);
        return "installing";
      }
      const isSpent = budget <= 0 || this.#isSliceOver;
      if (isSpent || this.#options.underPressure(this.#queuedBytes)) {
        this.#continueLater(isSpent);
        return undefined;
      }
      budget -= this.#applySome(next, budget);
    }
    this.#continueLater(true);
    return undefined;
  }

  get #isSliceOver(): boolean {
    return (
      this.#nowMs > this.#sliceEndMs || this.#sliceBytesLeft <= 0 || this.#options.isCommitFull()
    );
  }

  /** Also rejects queued installs, whose waiters would keep the member from stopping. */
  #fail(error: unknown): void {
    this.#stopped = true;
    this.#fault = { error };
    for (const next of this.#queue.takeAll()) if ("install" in next) next.reject(error);
    this.#options.onFault(error);
  }

  /** Applies up to `most` entries of the first batch within the time slice; returns how many. */
  #applySome(batch: readonly Entry[], most: number): number {
    const end = Math.min(batch.length, this.#head + most);
    const first = this.#head;
    for (; this.#head < end && this.#unfinished === undefined && !this.#isSliceOver; this.#head++) {
      const entry = batch[this.#head];
      assert(entry !== undefined, "a batch has no holes");
      this.#queuedBytes -= entry.data.length;
      this.#applyEntry(entry);
    }
    const count = this.#head - first;
    if (this.#head === batch.length) {
      this.#queue.shift();
      this.#head = 0;
    }
    return count;
  }

  #install({ install, resolve, reject }: QueuedInstall): void {
    this.#waiting = true;
    install().then(({ index, term }) => {
      this.#queue.shift();
      this.#appliedIndex = index;
      this.#appliedTerm = term;
      resolve();
      this.#run();
    }, reject);
  }

  #continueLater(soon: boolean): void {
    this.#waiting = true;
    const { clock } = this.#options;
    if (soon) {
      clock.soon(this.#run);
      return;
    }
    const startMs = clock.nowMs();
    clock.after(1, () => {
      throttledMs.apply += clock.nowMs() - startMs;
      this.#run();
    });
  }

  #applyEntry(entry: Entry): void {
    if (entry.index <= this.#appliedIndex) return;
    if (entry.index !== this.#appliedIndex + 1) {
      violated(`entries are applied without gap: ${entry.index} follows ${this.#appliedIndex}`);
    }
    if (entry.type === EntryType.Normal && entry.data.length > 0) {
      this.#begin(entry);
      return;
    }
    const { term } = entry;
    const opensTerm = term !== this.#appliedTerm;
    this.#moveTo(entry);
    switch (entry.type) {
      case EntryType.Normal:
        this.#options.onEmptyEntry({ term, opensTerm });
        break;
      case EntryType.ConfChange:
        this.#applyConfChange(entry);
        break;
      default:
        assert(false, `entry ${entry.index} has a type that no member proposes: ${entry.type}`);
    }
  }

  #moveTo(entry: Entry): void {
    this.#appliedIndex = entry.index;
    this.#appliedTerm = entry.term;
    this.#options.onEntry(entry);
  }

  #applyConfChange(entry: Entry): void {
    const change = decodeConfChange(entry.type, entry.data);
    assert(
      change !== undefined && !("changes" in change),
      `entry ${entry.index} holds a conf change that can be read`,
    );
    this.#options.applyConfChange(change, entry.index);
  }

  #begin(entry: Entry): void {
    const { takeOwner, prepare } = this.#options;
    const proposal = decodeProposal(entry.data);
    const owner = takeOwner(proposal.idHigh, proposal.idLow);
    if (owner !== undefined) this.#sliceBytesLeft -= entry.data.length;
    if (prepare(proposal, consumerOf(owner))) this.#applyNormal(entry, proposal, owner);
    else this.#unfinished = { entry, proposal, owner, startMs: this.#nowMs };
  }

  /**
   * No backpressure applies, since the write buffer can't drain before the entry's end. The next
   * entry waits for a turn, so that a series of long ones lets commits and waiting readers in.
   */
  #resume(unfinished: UnfinishedEntry): void {
    const { proposal, owner } = unfinished;
    if (this.#options.prepare(proposal, consumerOf(owner))) this.#finish(unfinished);
    this.#continueLater(true);
  }

  #finish({ entry, proposal, owner, startMs }: UnfinishedEntry): void {
    this.#unfinished = undefined;
    this.#nowMs = startMs;
    this.#applyNormal(entry, proposal, owner);
  }

  #applyNormal(entry: Entry, proposal: DecodedProposal, owner: ProposalOwner | undefined): void {
    const { apply } = this.#options;
    this.#moveTo(entry);
    let response: AppliedResponse;
    try {
      response = apply(proposal, this.#appliedIndex, consumerOf(owner));
    } catch (error) {
      if (!isRefusal(error)) throw error;
      this.#measure(proposal, undefined);
      owner?.failed(error);
      return;
    }
    this.#measure(proposal, response);
    owner?.applied(response);
  }

  /** The end of one entry is the start of the next, so the clock is read once per entry. */
  #measure(proposal: DecodedProposal, response: AppliedResponse | undefined): void {
    const startMs = this.#nowMs;
    this.#nowMs = this.#options.clock.nowMs();
    this.#options.onOutcome(proposal, response, this.#nowMs - startMs);
  }
}
