import { hexId, type LogIndex, type Term } from "@kvorum/base";
import { compareHistories } from "../../data-dir/history/compare-histories.ts";
import type { History } from "../../data-dir/history/history.ts";
import type { SnapMembership } from "../../data-dir/snap-files/membership-json.ts";
import { FOUNDING_TERM } from "../../data-dir/wal/records.ts";
import { hasPublished } from "../../shared/cluster/cluster-member.ts";
import type { MemberWal } from "./member-wal.ts";
import { RepairError } from "./repair-error.ts";

/** A store's position: the last entry that it has applied, and the members after that entry. */
export interface StoreHead extends SnapMembership {
  readonly index: LogIndex;
  readonly term: Term;
  readonly history?: History | undefined;
}

/**
 * How a store and the WAL fit together.
 * - "within": the store is at an entry of the log, which is replayed from there.
 * - "beyond": the store is past the log's end, or has applied entries that differ from the log's
 *   uncommitted tail. The store replaces the log, as a leader's snapshot would.
 */
export type Placement = "within" | "beyond";

/**
 * Decides whether the member can continue from a store. Success does not prove that the store
 * shares the WAL's history; see `provesHistory`.
 * @throws RepairError "UNSUITABLE" for a store of another history; "UNAVAILABLE" if only a later
 *   store will do
 */
export function placeStore(wal: MemberWal, head: StoreHead): Placement {
  provesHistory(wal, head.history);
  const placement = placePosition(wal, head);
  const isConfirmed =
    placement === "within" && (head.index <= wal.hardState.commit || isSoleVoter(wal));
  if (head.history !== undefined && head.history.index < head.index && !isConfirmed) {
    const what = `the store has the entries ${head.history.index + 1} to ${head.index} of a stopped member`;
    throw new RepairError(
      "UNSUITABLE",
      `${what}, which neither it nor the WAL knew to be committed`,
    );
  }
  if (head.removed.includes(wal.memberId)) {
    throw new RepairError("UNSUITABLE", "this member was removed from the store's cluster");
  }
  // etcd's --force-new-cluster keeps the term. Only the members that it removed show that the
  // histories differ.
  const expected = placement === "within" ? wal.membersAt(head.index) : undefined;
  const stranger = head.members.find(({ id }) =>
    expected ? !expected.has(id) : wal.isRemoved(id),
  );
  if (stranger !== undefined) {
    throw otherHistory(`it has the member ${hexId(stranger.id)}, which the WAL has not`);
  }
  const self = head.members.find(({ id }) => id === wal.memberId);
  if (self === undefined) {
    throw new RepairError("UNAVAILABLE", `the store does not name member ${hexId(wal.memberId)}`);
  }
  if (hasPublished(self) && wal.termAt(wal.lastIndex) === FOUNDING_TERM) {
    throw otherHistory("it has seen this member run, whose WAL has no entry of any leader");
  }
  return placement;
}

/**
 * Whether a store is known to share the WAL's history. False means that it is unknown.
 * @param history undefined if the store records none
 * @throws RepairError "UNSUITABLE" if the histories are known to differ
 */
export function provesHistory(wal: MemberWal, history: History | undefined): boolean {
  if (history === undefined) return false;
  const logged = { name: "the WAL", history: wal.history };
  const found = compareHistories({ name: "the store", history }, logged);
  if (found.kind === "other") throw otherHistory(found.difference);
  return found.kind === "same";
}

/** As `provesHistory`, but it doesn't throw. */
export function isSameHistory(stored: History | undefined, known: History | undefined): boolean {
  if (stored === undefined || known === undefined) return false;
  const store = { name: "the store", history: stored };
  return compareHistories(store, { name: "the member", history: known }).kind === "same";
}

/** The part of `placeStore` that needs only the index and the term. */
export function placePosition(
  wal: MemberWal,
  { index, term }: Pick<StoreHead, "index" | "term">,
): Placement {
  const { base, hardState } = wal;
  if (index < base.index) {
    const what = `the store is at index ${index}, but the WAL needs one at index ${base.index} or later`;
    throw new RepairError("UNAVAILABLE", what);
  }
  if (wal.termAt(index) === term) return "within";
  const committed = Math.min(index, hardState.commit);
  const committedTerm = wal.termAt(committed) ?? 0;
  if (index <= hardState.commit || term < committedTerm) {
    const theirs = `it is at index ${index} of term ${term}`;
    throw otherHistory(
      `${theirs}, and the WAL has committed ${committed} in term ${committedTerm}`,
    );
  }
  if (isSoleVoter(wal)) {
    throw otherHistory(`it has entry ${index} of term ${term}, which this sole voter never wrote`);
  }
  return "beyond";
}

/**
 * Whether this member is the only voter, both at the commit index and at the log's end. If so, no
 * entry can have been committed without it.
 */
export function isSoleVoter(wal: MemberWal): boolean {
  return [wal.hardState.commit, wal.lastIndex].every((index) => {
    const voters = [...wal.membersAt(index)].filter(([, { isVoter }]) => isVoter);
    return voters.length === 1 && voters[0]![0] === wal.memberId;
  });
}

/** @param evidence the fact that shows that the histories differ */
export function otherHistory(evidence: string): RepairError {
  const what = "the store is of another history, as from before a restore or --force-new-cluster";
  return new RepairError("UNSUITABLE", `${what}: ${evidence}`);
}
