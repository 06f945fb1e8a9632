// Checks a store that has no record to prove its history, such as a snapshot of etcd. Its Raft
// index may be another cluster's: a restore repeats indexes and terms, so a snapshot from before it
// often seems to fit into the middle of the new WAL. These checks compare its content with what the
// member knows of that index. They can only refute a store, and no flag turns them off.
import { decodeProposal } from "@kvorum/api";
import type { View } from "@kvorum/backends";
import { equalBytes, type LogIndex, type MainRevision } from "@kvorum/base";
import {
  decodeMetaRevision,
  isTombstoneKey,
  KeyValueReader,
  revisionKeyMain,
  SCHEDULED_COMPACT_KEY,
} from "@kvorum/mvcc";
import { EntryType } from "@kvorum/raft";
import { compareHistories } from "../../data-dir/history/compare-histories.ts";
import { type History, HistoryBuilder } from "../../data-dir/history/history.ts";
import type { WalLocation } from "../../data-dir/judge/wal-summary.ts";
import type { Position } from "../../data-dir/stores/position.ts";
import { EntryReader } from "../../data-dir/wal/entry-reader.ts";
import { FOUNDING_TERM } from "../../data-dir/wal/records.ts";
import { putsOf } from "../../state-machine/apply/written-keys.ts";
import { replayLimits } from "../offline/limits.ts";
import type { MemberWal } from "./member-wal.ts";
import type { KnownRevision, SourceContext } from "./sources/source.ts";

export interface UnprovenStore extends Pick<View, "scan"> {
  /** The store's current revision. */
  readonly revision: MainRevision;
  /** The record of its newest put, as an encoded KeyValue. */
  readonly newestPut: Uint8Array | undefined;
}

type WalReading = WalLocation & Pick<SourceContext, "signal">;

/** What a member knows of its history. */
export interface Witnesses {
  /** Undefined if it is corrupt or missing. */
  readonly wal: MemberWal | undefined;
  /** As a store or the WAL has saved it. */
  readonly recorded: History | undefined;
}

/**
 * @param position the store's own claim
 * @returns the fact that shows that the store is of another history; undefined if there is none
 */
export async function refuteStore(
  context: WalReading,
  store: UnprovenStore & { readonly position: Position | undefined },
  { wal, recorded }: Witnesses,
): Promise<string | undefined> {
  const { revision, position } = store;
  const origin = recorded?.origin;
  if (origin !== undefined && revision < origin.revision)
    return `it is at revision ${revision}, and the member's history began at ${origin.revision}`;
  if (position === undefined) return undefined;
  const known = knownRevisions(recorded);
  const wrong = known.find((each) => contradicts({ ...position, revision }, each));
  if (wrong !== undefined) return describeContradiction({ ...position, revision }, wrong);
  const history = wal?.history ?? recorded;
  // etcd 3.4 stores no term.
  if (history !== undefined && position.term > 0) {
    const claimed = new HistoryBuilder();
    claimed.moveTo(position);
    const theirs = { name: "it", history: claimed.build() };
    const found = compareHistories(theirs, { name: "the member", history });
    if (found.kind === "other") return found.difference;
  }
  if (wal === undefined || store.newestPut === undefined) return undefined;
  // A store beyond the WAL, or beside its uncommitted tail, has entries that the WAL lacks.
  const isCommitted = position.index <= Math.min(wal.hardState.commit, wal.lastIndex);
  if (!isCommitted && wal.termAt(position.index) !== position.term) return undefined;
  // A revision after a known one was written by an entry after that one's index.
  const put = new KeyValueReader().read(store.newestPut);
  const since = known.findLast((each) => each.revision < put.modRevision);
  if (since === undefined || since.index < wal.base.index) return undefined;
  const wanted = { first: since.index + 1, last: position.index };
  if (await isLogged({ ...context, wal }, put, wanted)) return undefined;
  return `no entry up to its index ${position.index} has written its revision ${put.modRevision}`;
}

/** Reads all revisions of a store. */
export async function readUnproven(view: Pick<View, "scan">): Promise<UnprovenStore> {
  // The record that raises a revision has no key.
  const hasKey = (record: Uint8Array) => new KeyValueReader().read(record).key().length > 0;
  let revision = 1;
  let newestPut: Uint8Array | undefined;
  for await (const { keys, values } of view.scan("key")) {
    revision = revisionKeyMain(keys.at(-1)!);
    const at = keys.findLastIndex((key, i) => !isTombstoneKey(key) && hasKey(values[i]!));
    if (at !== -1) newestPut = Uint8Array.from(values[at]!);
  }
  for await (const { keys, values } of view.scan("meta")) {
    const at = keys.findIndex((key) => equalBytes(key, SCHEDULED_COMPACT_KEY));
    if (at !== -1) revision = Math.max(revision, decodeMetaRevision(values[at]));
  }
  return { scan: (bucket) => view.scan(bucket), revision, newestPut };
}

/** The revisions at which the recorded terms began, oldest first. */
export function knownRevisions(recorded: History | undefined): KnownRevision[] {
  return (recorded?.epochs ?? [])
    .filter(({ term, revision }) => term > FOUNDING_TERM && revision > 0)
    .map(({ first, revision }) => ({ index: first - 1, revision }));
}

export function describeContradiction(theirs: KnownRevision, ours: KnownRevision): string {
  const what = `it is at revision ${theirs.revision} after entry ${theirs.index}`;
  return `${what}, and the member was at revision ${ours.revision} after entry ${ours.index}`;
}

/** Revisions never fall along a log. */
function contradicts(theirs: KnownRevision, ours: KnownRevision): boolean {
  if (theirs.revision < ours.revision) return theirs.index >= ours.index;
  return theirs.revision > ours.revision && theirs.index <= ours.index;
}

/** Whether one of the entries has a put that can have written the record. */
async function isLogged(
  { fs, dataDir, wal, signal }: WalReading & { readonly wal: MemberWal },
  record: KeyValueReader,
  range: Readonly<Record<"first" | "last", LogIndex>>,
): Promise<boolean> {
  const reader = new EntryReader({ fs, directory: dataDir.walDirectory });
  const wanted = { ...range, bytesMax: replayLimits.readBytesMax };
  for await (const { type, data } of wal.entries(reader, wanted)) {
    signal?.throwIfAborted();
    if (type !== EntryType.Normal || data.length === 0) continue;
    for (const { key, value, ignoreValue } of putsOf(decodeProposal(data))) {
      if (equalBytes(key, record.key()) && (ignoreValue || equalBytes(value, record.value())))
        return true;
    }
  }
  return false;
}
