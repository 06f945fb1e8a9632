import { LogCursor, readLogs } from "../format/log-cursor.ts";
import type { ReadLog } from "../format/verify-logs.ts";
import type { LeveldbStore } from "../open-store.ts";

/**
 * Rewrites, as one commit, whatever LevelDB skipped when it replayed its logs. If LevelDB can't
 * read one log, it continues with the next and then removes both, so the newest commit would hide
 * the hole. With a single log it only loses the end, which leaves an earlier state.
 * @param logs as they were before the store was opened
 * @throws the library's errors; the logs are gone by then, so a later start can't try again
 */
export async function redoLogs(store: LeveldbStore, logs: readonly ReadLog[]): Promise<void> {
  const cursor = new LogCursor(readLogs(logs));
  const lost = [];
  for (let last: Buffer | undefined; cursor.advance(); last = cursor.key) {
    const { key, isPut, values, valueStart, valueEnd } = cursor;
    // The newest change of a key comes first.
    if (last?.equals(key)) continue;
    const value = values.subarray(valueStart, valueEnd);
    const stored = store.getSync(key);
    if (isPut && !stored?.equals(value)) lost.push({ type: "put" as const, key, value });
    if (!isPut && stored !== undefined) lost.push({ type: "del" as const, key });
  }
  if (lost.length > 0) await store.batch(lost, { sync: true });
}
