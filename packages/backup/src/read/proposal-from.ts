import type { LogIndex } from "@kvorum/base";
import type { Archive } from "../archive.js";
import { entriesOf, fingerprintOf } from "../format/entries.js";
import { readLog } from "./read-objects.js";

/**
 * The first proposal of a window's log at `index` or later. A WAL that has the same one shares the
 * window's history up to there.
 * @returns undefined if the log ends before
 * @throws BackupError
 */
export async function proposalFrom(
  archive: Archive,
  window: string,
  index: LogIndex,
): Promise<{ readonly index: LogIndex; readonly fingerprint: string } | undefined> {
  for await (const segment of readLog(archive, window, index - 1)) {
    const entries = await entriesOf(segment);
    const at = entries.findIndex((entry, i) => segment.first + i >= index && entry.length > 0);
    if (at >= 0) return { index: segment.first + at, fingerprint: fingerprintOf(entries[at]!) };
  }
  return undefined;
}
