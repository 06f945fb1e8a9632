import { type Clock, Pacer } from "@kvorum/base";
import {
  SNAPSHOT_BUSY_MS,
  SNAPSHOT_PAUSE_BYTES,
  SNAPSHOT_PAUSE_MS,
  SNAPSHOT_PAUSE_MS_MAX,
  SNAPSHOT_WORK_MS,
} from "./limits.ts";

export interface SnapshotPacerOptions {
  readonly clock: Clock;
  /** A count that changes with each request to the store. */
  readonly requests: () => number;
}

/**
 * Passes the chunks on, with pauses while clients are using the store. At full speed a snapshot
 * takes most of the event loop and a second CPU, and client requests queue behind it.
 */
export async function* paceSnapshot(
  chunks: AsyncIterable<Buffer>,
  { clock, requests }: SnapshotPacerOptions,
): AsyncGenerator<Buffer, void, undefined> {
  const pacer = new Pacer("snapshot", clock);
  const isBusy = watchRequests({ clock, requests }, SNAPSHOT_BUSY_MS);
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    yield chunk;
    const mustSleep = isBusy();
    if (bytes < SNAPSHOT_PAUSE_BYTES) continue;
    bytes %= SNAPSHOT_PAUSE_BYTES;
    if (!mustSleep) continue;
    const limitedMs = Math.min(SNAPSHOT_PAUSE_MS_MAX, pacer.cpuSleepMs(SNAPSHOT_WORK_MS));
    await pacer.sleep(Math.max(SNAPSHOT_PAUSE_MS, limitedMs));
  }
}

/** @returns a function that is true for `busyMs` after it has noticed a new request */
export function watchRequests(
  { clock, requests }: SnapshotPacerOptions,
  busyMs: number,
): () => boolean {
  let seen = requests();
  let busyUntilMs = Number.NEGATIVE_INFINITY;
  return () => {
    if (requests() !== seen) busyUntilMs = clock.nowMs() + busyMs;
    seen = requests();
    return clock.nowMs() < busyUntilMs;
  };
}
