// It is exported apart, so that kvorumctl need not load the backup's code.
import type { Restore } from "../format/owner-record.ts";

/** Says what a restore at a start has restored, and what it may have lost. */
export function restoreText({ revision, stateTimeMs, timeMs }: Restore): string {
  const asOf = stateTimeMs ? ` as of ${new Date(stateTimeMs).toISOString()}` : "";
  const when = new Date(timeMs).toISOString();
  return `revision ${revision}${asOf} was restored at ${when}, without any later write`;
}
