// Raft assumes that an index and a term name one entry. Restores and copies break that, but each
// needs an election before it serves. So the terms and their first proposals name a history.
//
//   origin | term 1 | term 2          | term 3     |  ...  | term 9         |
//          |        | ^ first proposal| ^ proposal |  gap  |   index ^      | uncommitted
import { decodeProposal, historypb } from "@kvorum/api";
import type { LogIndex } from "@kvorum/base";
import { decodeStored } from "@kvorum/mvcc";
import { decodeConfChange, type Entry, EntryType } from "@kvorum/raft";
import { type Get, type Position, readHistoryBytes, readPosition } from "../storage/position.js";
import { FOUNDING_TERM } from "../storage/wal/records.js";

export type History = historypb.History;
export type Epoch = historypb.Epoch;
export type Origin = historypb.Origin;

/** The origin of a cluster that was founded without data. */
export const EMPTY_ORIGIN: Origin = { revision: 1, hash: 0n };

/** The newest epochs that are kept, with the first that has a proposal. They take 1.3 kB. */
const EPOCHS_MAX = 32;

/** A history that follows a log, entry by entry. */
export class HistoryBuilder {
  origin: Origin | undefined;
  #epochs: Epoch[];
  #index: LogIndex;

  /** @param known what is known so far; it is copied */
  constructor(known?: History) {
    this.origin = known?.origin;
    this.#epochs = (known?.epochs ?? []).map((epoch) => ({ ...epoch }));
    this.#index = this.#epochs.at(-1)?.last ?? 0;
  }

  /** The last entry. */
  get index(): LogIndex {
    return this.#index;
  }

  /** The newest epoch. Its owner may set the fields that entries don't tell. */
  get open(): Epoch | undefined {
    return this.#epochs.at(-1);
  }

  /** A copy. @param committed the entries after it may yet be replaced */
  build(committed: LogIndex = this.#index): History {
    const epochs = this.#epochs.map((epoch) => ({ ...epoch }));
    return { index: Math.min(committed, this.#index), origin: this.origin, epochs };
  }

  /**
   * Adds the next entry, or replaces the entries from its index on.
   * @returns whether it has begun an epoch, or is its first proposal
   */
  append(entry: Entry): boolean {
    const { index, term, data } = entry;
    if (index <= this.#index) this.cutTo(index - 1);
    // A restored member never reads its first entries, since its snapshot covers them.
    if (index === 1) this.origin ??= EMPTY_ORIGIN;
    const epoch = this.#reach(entry, (this.open?.last ?? 0) === index - 1);
    const awaitsProposal = epoch.isWhole && epoch.proposalIndex === 0 && term > FOUNDING_TERM;
    if (!awaitsProposal || data.length === 0) return epoch.first === index;
    epoch.proposalIndex = index;
    epoch.proposalId = idOf(entry);
    return true;
  }

  /** Goes back or forth to a snapshot's position. Entries that it passes remain unknown. */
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

  /** For a history that is taken from elsewhere than the store whose records the sums cover. */
  forgetSums(): void {
    for (const epoch of this.#epochs) epoch.sum = undefined;
  }

  /** @param follows no entry is unknown between the last one and this one */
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
    if (epochs.push(epoch) > EPOCHS_MAX) epochs.splice(epochs[0]!.proposalIndex > 0 ? 1 : 0, 1);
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

/** For a history from the network. @throws Error if it is missing, or too long to compare */
export function requireShort(history: History | undefined): History {
  if (history !== undefined && history.epochs.length <= 2 * EPOCHS_MAX) return history;
  throw new Error(`a history with ${history?.epochs.length ?? "no"} epochs`);
}

/**
 * Begins the history of a WAL, to which its entries after `start` are to be appended.
 * @param saved as the WAL has last saved it
 */
export function historyFrom(saved: Uint8Array | undefined, start: Position): HistoryBuilder {
  const builder = new HistoryBuilder(saved && decodeHistory(saved));
  builder.moveTo(start);
  builder.forgetSums();
  return builder;
}

/**
 * The history that a store has committed with its position; undefined if it has none.
 * @throws MvccError "LOST"
 */
export function readStoredHistory(get: Get): History | undefined {
  const bytes = readHistoryBytes(get);
  const history = bytes && decodeHistory(bytes);
  // etcd 3.4 moves the index, but leaves the term as it is.
  // The index of an export's history is lower, if it has entries that may be uncommitted.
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
