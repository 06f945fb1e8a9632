// Reads a stopped member's WAL without changing it, and checks it as the member does at startup.
import type { Backend } from "@kvorum/backends";
import type { FileSystem, LogIndex } from "@kvorum/base";
import { type Entry, EntryType } from "@kvorum/raft";
import { refuseOtherHistory } from "../../boot/check-history.js";
import { keepTail } from "../../boot/keep-tail.js";
import { refuseForeignLog } from "../../boot/lost-parts.js";
import { startFor } from "../../boot/take-up-received.js";
import { type History, historyFrom } from "../../data-dir/history/history.js";
import { readPosition } from "../../data-dir/position.js";
import type { StorageError } from "../../data-dir/storage-error.js";
import { EntryReader } from "../../data-dir/wal/entry-reader.js";
import { requireApplied } from "../../data-dir/wal/open-log.js";
import { collectWal, type WalContent, type WalOutline } from "../../data-dir/wal/read-wal.js";
import type { WalSnapshot } from "../../data-dir/wal/records.js";
import type { InstallContext } from "../../state-machine/store/install-snapshot.js";
import { replayLimits } from "./limits.js";

/** The entries that a WAL has beyond a store's position. */
export interface StoppedLog {
  /** The last entry that the WAL or the store knows to be committed. */
  readonly commit: LogIndex;
  readonly lastIndex: LogIndex;
  readonly history: History;
  /**
   * The committed entries after the store's position, and then the uncommitted ones; see
   * `keepTail`.
   */
  entries(): AsyncIterable<Entry>;
}

/**
 * Reads what the WAL adds to a store.
 * @param onCorruption as for `readWal`
 * @throws StorageError "OTHER_HISTORY" | "EXISTS" for another store's WAL; as `collectWal`
 */
export async function readStoppedLog(
  context: InstallContext,
  { backend, outline }: { readonly backend: Backend; readonly outline: WalOutline },
  onCorruption: (error: StorageError) => void,
): Promise<StoppedLog> {
  const { fs, dataDir } = context;
  const position = readPosition(backend.get.bind(backend));
  const snapshot: WalSnapshot = startFor(outline.snapshots, position) ?? { index: 0, term: 0 };
  const builder = historyFrom(outline.history, snapshot);
  const place = { fs, directory: dataDir.walDirectory };
  const collected = await collectWal({
    ...place,
    snapshot,
    // The entries' data may not fit in memory, so it is skipped now, and read again when it is
    // applied.
    loading: { applied: Number.MAX_SAFE_INTEGER, bytesMax: 0 },
    onEntry: (entry) => builder.append(entry),
    onCorruption,
  });
  const { metadata, hardState, entries, replacedBy } = collected.content;
  if (replacedBy !== undefined) entries.length = 0;
  const logEnd = snapshot.index + entries.length;
  const commit = Math.max(Math.min(hardState.commit, logEnd), position.index);
  builder.cutTo(logEnd);
  const history = builder.build(commit);
  await refuseForeignLog(dataDir, backend, { ...metadata, confState: snapshot.confState, entries });
  await refuseOtherHistory(context, backend, history);
  requireApplied(collected, { ...place, applied: position.index });
  const read = () =>
    entriesToApply(place, { entries, hardState }, { after: position.index, commit });
  return { commit, lastIndex: Math.max(logEnd, commit), history, entries: read };
}

/**
 * Yields the entries after the index `after`, with their data: first the committed ones, and then
 * the uncommitted ones as `keepTail` returns them.
 * @param log must include the entry that follows `after`, if there is one. It need not hold data.
 */
export async function* entriesToApply(
  place: { readonly fs: FileSystem; readonly directory: string },
  log: Pick<WalContent, "entries" | "hardState">,
  { after, commit }: Readonly<Record<"after" | "commit", LogIndex>>,
): AsyncIterable<Entry> {
  const { entries } = log;
  const { entries: tail } = keepTail(log, commit);
  const logged = (index: LogIndex): Entry => entries[index - entries[0]!.index]!;
  const reader = new EntryReader(place);
  const last = entries.at(-1)?.index ?? 0;
  const termAt = (index: LogIndex) => logged(index).term;
  const wanted = { last, termAt, bytesMax: replayLimits.readBytesMax };
  for (let first = after + 1; first <= last; ) {
    for (const { index, data } of await reader.read({ ...wanted, first })) {
      const entry = tail[index - commit - 1] ?? logged(index);
      yield logged(index).type === EntryType.Normal ? { ...entry, data } : entry;
      first++;
    }
  }
}
