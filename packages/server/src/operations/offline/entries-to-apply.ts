import type { FileSystem, LogIndex } from "@kvorum/base";
import { type Entry, EntryType } from "@kvorum/raft";
import { keepTail } from "../../boot/keep-tail.ts";
import type { SummarizedWal } from "../../data-dir/judge/wal-summary.ts";
import { EntryReader } from "../../data-dir/wal/entry-reader.ts";
import { replayLimits } from "./limits.ts";

/**
 * Yields the entries after the index `after`, with their data: first the committed ones, and then
 * the uncommitted ones as `keepTail` returns them.
 * @param log must include the entry that follows `after`, if there is one. It need not hold data.
 */
export async function* entriesToApply(
  place: { readonly fs: FileSystem; readonly directory: string },
  log: Pick<SummarizedWal, "entries" | "hardState">,
  { after, commit }: Readonly<Record<"after" | "commit", LogIndex>>,
): AsyncIterable<Entry> {
  const { entries } = log;
  const { entries: tail } = keepTail(log, commit);
  const logged = (index: LogIndex): Entry => entries[index - entries[0]!.index]!;
  const reader = new EntryReader(place);
  const last = entries.at(-1)?.index ?? 0;
  const termAt = (index: LogIndex) => logged(index).term;
  const wanted = { last, termAt, bytesMax: replayLimits.readBytesMax };
  for (let first = after + 1; first <= last;) {
    for (const { index, data } of await reader.read({ ...wanted, first })) {
      const entry = tail[index - commit - 1] ?? logged(index);
      yield logged(index).type === EntryType.Normal ? { ...entry, data } : entry;
      first++;
    }
  }
}
