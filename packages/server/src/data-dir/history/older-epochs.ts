// The epochs that no longer fit into a history's record. Only with them can a member tell a peer
// that was away for many elections from one that has gone another way since then.
//
// A record of the bucket "meta" holds them, so snapshots and repairs pass them on. It is written
// once per election, and grows by about 30 bytes. It begins with the history's first epoch, which
// tells it from a record that a restore has brought along from another history.
import { utf8 } from "@kvorum/base";
import type { BufferedStore } from "@kvorum/mvcc";
import type { Get } from "../stores/position.ts";
import { decodeHistory, EPOCHS_MAX, type Epoch, encodeHistory, type History } from "./history.ts";

const KEY = utf8("olderEpochs");

export type EpochStore = Pick<BufferedStore, "get" | "put">;

/** @param first the history's first epoch with a proposal, which is never dropped */
export function keepEpoch(store: EpochStore, first: Epoch, dropped: Epoch): void {
  const older = readOlderEpochs(store.get.bind(store), first);
  const epochs = [first, ...older, { ...dropped, sum: undefined, revision: 0 }];
  store.put("meta", KEY, encodeHistory({ index: 0, origin: undefined, epochs }));
}

/**
 * Adds the older epochs around the last committed term of `theirs`. If the two histories differ,
 * that term or one next to it shows it.
 */
export function withOlderEpochs(get: Get, ours: History, theirs: History): History {
  const [first, second, ...rest] = ours.epochs;
  const last = theirs.epochs.findLast((epoch) => epoch.first <= theirs.index);
  if (first === undefined || second === undefined || last === undefined) return ours;
  const older = readOlderEpochs(get, first).filter(({ term }) => term < second.term);
  const at = older.findLastIndex(({ term }) => term <= last.term);
  const near = older.slice(Math.max(0, at - EPOCHS_MAX / 2), at + EPOCHS_MAX / 2);
  return { ...ours, epochs: [first, ...near, second, ...rest] };
}

function readOlderEpochs(get: Get, first: Epoch): Epoch[] {
  const bytes = get("meta", KEY);
  const [recorded, ...older] = bytes === undefined ? [] : decodeHistory(bytes).epochs;
  return recorded?.term === first.term && recorded.proposalId === first.proposalId ? older : [];
}
