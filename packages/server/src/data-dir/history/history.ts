// A history is a short summary of a Raft log. It tells whether two stores or WALs come from the
// same log.
//
// Raft assumes that an index and a term identify one entry. Restores and copied data directories
// break that, because their logs reuse the same indexes and terms. But each needs an election
// before it serves, and each proposal has a unique id. So a history lists the terms, called epochs,
// with the id of the first proposal in each. Its origin describes the data that the cluster began
// with.
//
//   origin | term 1 | term 2          | term 3     |  ...  | term 9         |
//          |        | ^ first proposal| ^ proposal |  gap  |   index ^      | uncommitted
import { decodeProposal, historypb } from "@kvorum/api";
import type { LogIndex } from "@kvorum/base";
import { decodeStored } from "@kvorum/mvcc";
import { decodeConfChange, type Entry, EntryType } from "@kvorum/raft";
import { type Get, type Position, readHistoryBytes, readPosition } from "../stores/position.ts";
import { FOUNDING_TERM } from "../wal/records.ts";

export type History = historypb.History;
export type Epoch = historypb.Epoch;
export type Origin = historypb.Origin;

/** The origin of a cluster that was founded without data. */
export const EMPTY_ORIGIN: Origin = { revision: 1, hash: 0n };

/**
 * The most epochs in a history: the newest ones, and the first with a proposal. They take 1.3 kB.
 */
export const EPOCHS_MAX = 32;

/** Builds the history of a log, entry by entry. */
export class HistoryBuilder {
  origin: Origin | undefined;
  /** Is told of each epoch that no longer fits, and of the first one with a proposal, which stays. */
  onDropped: ((first: Epoch, dropped: Epoch) => void) | undefined;
  #epochs: Epoch[];
  #index: LogIndex;

  /** @param known the history so far, which is copied */
  constructor(known?: History) {
    this.origin = known?.origin;
    this.#epochs = (known?.epochs ?? []).map((epoch) => ({ ...epoch }));
    this.#index = this.#epochs.at(-1)?.last ?? 0;
  }

  /** The index of the last entry. */
  get index(): LogIndex {
    return this.#index;
  }

  /**
   * The newest epoch. The caller may set the fields that don't come from entries, such as `sum`.
   */
  get open(): Epoch | undefined {
    return this.#epochs.at(-1);
  }

  /**
   * Returns a copy of the history.
   * @param committed the commit index; later entries may be replaced
   */
  build(committed: LogIndex = this.#index): History {
    const epochs = this.#epochs.map((epoch) => ({ ...epoch }));
    return { index: Math.min(committed, this.#index), origin: this.origin, epochs };
  }

  /**
   * Adds the next entry, or replaces the entries from its index on.
   * @returns whether the entry begins an epoch, or is its epoch's first proposal
   */
  append(entry: Entry): boolean {
    const { index, term, data } = entry;
    if (index <= this.#index) this.cutTo(index - 1);
    // Only a cluster that began empty reads entry 1. A restored member's snapshot covers it.
    if (index === 1) this.origin ??= EMPTY_ORIGIN;
    const epoch = this.#reach(entry, (this.open?.last ?? 0) === index - 1);
    const awaitsProposal = epoch.isWhole && epoch.proposalIndex === 0 && term > FOUNDING_TERM;
    if (!awaitsProposal || data.length === 0) return epoch.first === index;
    epoch.proposalIndex = index;
    epoch.proposalId = idOf(entry);
    return true;
  }

  /** Moves back or forward to a snapshot's position. The entries that it skips remain unknown. */
  moveTo(position: Position): void {
    this.cutTo(position.index);
    if (position.index > (this.open?.last ?? 0)) this.#reach(position, false);
  }

  /** Forgets the entries after `index`. */
  cutTo(index: LogIndex): void {
    this.#index = Math.min(this.#index, index);
    this.#epochs = this.#epochs.filter(({ first }) => first <= index);
    const { open } = this;
    if (open === undefined || open.last <= index) return;
    open.last = index;
    open.sum = undefined;
    if (open.proposalIndex > index) Object.assign(open, { proposalIndex: 0, proposalId: 0n });
  }

  /** Drops the sums. They are valid only together with the store whose records they cover. */
  forgetSums(): void {
    for (const epoch of this.#epochs) epoch.sum = undefined;
  }

  /**
   * Extends the history up to a position.
   * @param follows whether the position directly follows the last known entry
   */
  #reach({ index, term }: Position, follows: boolean): Epoch {
    const { open } = this;
    this.#index = index;
    if (open?.term !== term) return this.#begin({ term, first: index, isWhole: follows });
    open.last = index;
    if (follows) return open;
    open.sum = undefined;
    open.isWhole &&= open.proposalIndex > 0;
    return open;
  }

  #begin(fields: Pick<Epoch, "term" | "first" | "isWhole">): Epoch {
    const epochs = this.#epochs;
    const epoch = historypb.Epoch.fromPartial({ ...fields, last: fields.first });
    if (epochs.push(epoch) <= EPOCHS_MAX) return epoch;
    const first = epochs[0]!;
    const [dropped] = epochs.splice(first.proposalIndex > 0 ? 1 : 0, 1);
    if (dropped !== first) this.onDropped?.(first, dropped!);
    return epoch;
  }
}

export function encodeHistory(history: History): Uint8Array {
  return historypb.History.encode(history).finish();
}

/** @throws MvccError "LOST" */
export function decodeHistory(bytes: Uint8Array): History {
  return decodeStored("history", () => historypb.History.decode(bytes));
}

/**
 * Checks a history from the network.
 * @throws Error if it is missing, or too long to compare
 */
export function requireShort(history: History | undefined): History {
  if (history !== undefined && history.epochs.length <= 2 * EPOCHS_MAX) return history;
  throw new Error(`a history with ${history?.epochs.length ?? "no"} epochs`);
}

/**
 * Starts to rebuild a WAL's history. The caller then appends the WAL's entries after `start`.
 * @param saved the history that the WAL has last saved
 */
export function historyFrom(saved: Uint8Array | undefined, start: Position): HistoryBuilder {
  const builder = new HistoryBuilder(saved && decodeHistory(saved));
  builder.moveTo(start);
  builder.forgetSums();
  return builder;
}

/**
 * Reads the history that a store has saved with its position; undefined if it has no current one.
 * @throws MvccError "LOST"
 */
export function readStoredHistory(get: Get): History | undefined {
  const bytes = readHistoryBytes(get);
  const history = bytes && decodeHistory(bytes);
  // The history is stale unless it ends at the store's index. Comparing terms would not do, because
  // etcd 3.4 advances the index without the term. The last epoch gives the end, because
  // `history.index` is lower in an export with entries that may be uncommitted.
  return (history?.epochs.at(-1)?.last ?? history?.index) === readPosition(get).index
    ? history
    : undefined;
}

function idOf({ type, data }: Entry): bigint {
  if (type !== EntryType.Normal) {
    const change = decodeConfChange(type, data);
    return change !== undefined && "id" in change ? change.id : 0n;
  }
  const { idHigh, idLow } = decodeProposal(data);
  return (BigInt(idHigh) << 48n) | BigInt(idLow);
}
