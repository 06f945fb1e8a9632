import type { LogIndex } from "@kvorum/base";
import { FOUNDING_TERM } from "../wal/records.ts";
import type { Epoch, History, Origin } from "./history.ts";

/**
 * - "same": the committed entries of one side are a prefix of the other's entries.
 * - "other": the two can't both come from one cluster's log. `difference` says what differs, and
 *   since when.
 * - "unknown": the two have too little in common to tell.
 */
export type Comparison =
  { readonly kind: "same" | "unknown" } | { readonly kind: "other"; readonly difference: string };

/** A history, and what a message calls it, such as "the WAL". */
export interface Side {
  readonly name: string;
  readonly history: History;
}

export function compareHistories(left: Side, right: Side): Comparison {
  const difference = differenceOf(left, right);
  if (difference !== undefined) return { kind: "other", difference };
  const [behind, ahead] = [left.history, right.history].sort((a, b) => a.index - b.index);
  return { kind: isPrefix(behind!, ahead!) ? "same" : "unknown" };
}

function differenceOf(left: Side, right: Side): string | undefined {
  const [ours, theirs] = [left.history.origin, right.history.origin];
  if (ours && theirs && (ours.revision !== theirs.revision || ours.hash !== theirs.hash)) {
    return `they began with different data: ${began(left, ours)}, and ${began(right, theirs)}`;
  }
  const forks = [...forksOf(left.history, right.history), ...forksOf(right.history, left.history)];
  if (forks.length === 0) return undefined;
  const index = Math.min(...forks);
  return `they differ since entry ${index}: ${had(left, index)}, and ${had(right, index)}`;
}

/** The indexes at which an epoch of `ours` contradicts one of `theirs`. */
function* forksOf(ours: History, theirs: History): Generator<LogIndex> {
  for (const epoch of ours.epochs) {
    const committedTo = Math.min(epoch.last, ours.index);
    for (const other of theirs.epochs) {
      if (other.term === epoch.term) yield* forksWithin(epoch, other);
      // Terms never fall along a log, so their later term can't begin at an index at which we have
      // an earlier one. Only committed entries count, since others may still be replaced.
      const overlaps = epoch.first <= committedTo && other.first <= committedTo;
      if (other.term > epoch.term && overlaps && other.first <= theirs.index) yield other.first;
    }
  }
}

/**
 * The indexes at which two epochs of the same term disagree. One leader writes all entries of a
 * term, so even uncommitted entries must agree.
 */
function* forksWithin(ours: Epoch, theirs: Epoch): Generator<LogIndex> {
  if (!ours.isWhole) return;
  if (theirs.first < ours.first) yield theirs.first;
  const { proposalIndex, proposalId } = ours;
  if (!theirs.isWhole || proposalIndex === 0 || proposalIndex > theirs.last) return;
  if (proposalIndex !== theirs.proposalIndex || proposalId !== theirs.proposalId)
    yield proposalIndex;
}

/**
 * Whether `behind` is proven to be a prefix of `ahead`, given that they don't contradict each
 * other. It walks back from the last committed entry of `behind`, through terms that both have. A
 * common proposal, or the origin, proves that everything before it is equal.
 */
function isPrefix(behind: History, ahead: History): boolean {
  let end = behind.index;
  for (const epoch of behind.epochs.filter(({ first }) => first <= behind.index).reverse()) {
    if (epoch.last < end) return false;
    if (epoch.term === FOUNDING_TERM) return Boolean(behind.origin && ahead.origin);
    const twin = ahead.epochs.find(({ term }) => term === epoch.term);
    if (twin === undefined || twin.last < end || !epoch.isWhole || !twin.isWhole) return false;
    // The entries of --force-new-cluster have no id, so they prove nothing.
    if (epoch.proposalId !== 0n && epoch.proposalIndex <= end) return true;
    end = epoch.first - 1;
  }
  return false;
}

function began({ name, history }: Side, { revision, hash }: Origin): string {
  const first = history.epochs.find(({ term }) => term > FOUNDING_TERM);
  return `${name} at revision ${revision} with hash ${hash.toString(16)}${since(first, "first served")}`;
}

function had({ name, history }: Side, index: LogIndex): string {
  const epoch = history.epochs.find(({ last }) => last >= index) ?? history.epochs.at(-1)!;
  const { term, first, last, proposalId } = epoch;
  const proposal = proposalId === 0n ? "" : ` with proposal ${proposalId.toString(16)}`;
  return `${name} has term ${term} from entry ${first} to ${last}${proposal}${since(epoch, "begun")}`;
}

function since(epoch: Epoch | undefined, verb: string): string {
  // A peer may send a number that is too large for a `Date`. `toJSON` then returns null.
  const time = new Date(epoch?.beganMs || Number.NaN).toJSON();
  return time === null ? "" : ` (${verb} ${time})`;
}
