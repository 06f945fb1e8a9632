import type { LogIndex, Term } from "@kvorum/base";
import { type Entry, EntryType, type HardState } from "@kvorum/raft";

/** The entries after the commit index, as a member keeps them that goes on without its cluster. */
export interface KeptTail {
  readonly entries: Entry[];
  /** Above every term of the log. */
  readonly newTerm: Term;
}

/**
 * The commit index in a WAL lags, so any entry of the tail may have been acknowledged. Data entries
 * stay at their indexes. Membership changes are emptied, since nobody is left to agree to them. An
 * index and a term must name one log, so from the first emptied entry on all get the new term.
 */
export function keepTail(
  { entries, hardState }: { readonly entries: readonly Entry[]; readonly hardState: HardState },
  commit: LogIndex,
): KeptTail {
  // A torn write may have kept entries without the hard state of their term.
  const newTerm = Math.max(hardState.term, entries.at(-1)?.term ?? 0) + 1;
  const tail = entries.filter(({ index }) => index > commit);
  const change = tail.find(({ type }) => type !== EntryType.Normal);
  const kept = tail.map((entry): Entry => {
    if (change === undefined || entry.index < change.index) return entry;
    const data = entry.type === EntryType.Normal ? entry.data : new Uint8Array(0);
    return { type: EntryType.Normal, term: newTerm, index: entry.index, data };
  });
  return { entries: kept, newTerm };
}
