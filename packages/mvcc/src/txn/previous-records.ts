import type { RawKeyValue } from "@kvorum/api";
import { limits } from "../limits.js";
import { prefetchRevisions } from "../read/gathered-reads.js";
import { chargeBudget, fitsReplyBudget, type ReplyBudget } from "../read/reply-budget.js";
import { UnreadRecords } from "../read/unread-records.js";
import type { StoreState } from "../store-state.js";
import type { Revision } from "../types.js";

/** The old records of a deletion or a put, for `prev_kv`. */
export interface PreviousRecords {
  readonly prevKvs: readonly RawKeyValue[];
  readonly unread?: UnreadRecords;
}

/**
 * Reads as many previous records as the reply's budget allows, in groups and without caching them.
 * The remainder is listed as unread.
 * @throws as `RecordReader.read`
 */
export function readPrevious(
  state: StoreState,
  revisions: readonly Revision[],
  budget: ReplyBudget,
): PreviousRecords {
  const prevKvs: RawKeyValue[] = [];
  let i = 0;
  for (; i < revisions.length; i++) {
    const { main, sub } = revisions[i]!;
    if (!fitsReplyBudget(state, budget, main, sub)) break;
    if (i % limits.readAheadRecords === 0 && state.records.isCold) {
      prefetchRevisions(state, revisions.slice(i, i + limits.readAheadRecords));
    }
    const record = state.reader.readOnce(main, sub);
    chargeBudget(budget, record.length);
    prevKvs.push(record);
  }
  if (i === revisions.length) return { prevKvs };
  const unread = new UnreadRecords(state, state.currentRevision, budget);
  for (const { main, sub } of revisions.slice(i)) unread.add(main, sub);
  return { prevKvs, unread };
}
