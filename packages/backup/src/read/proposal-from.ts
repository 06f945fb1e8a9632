import type { LogIndex } from "@kvorum/base";
import type { Archive } from "../archive.js";
import { entriesOf, fingerprintOf } from "../format/entries.js";
import { readLog } from "./read-objects.js";

/**
 * Finds the first proposal at `index` or later in a window's log. A WAL that has the same proposal
 * shares the window's history up to there.
 * @returns undefined if the log ends before one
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
