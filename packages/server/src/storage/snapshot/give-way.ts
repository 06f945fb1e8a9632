import { type Clock, ProcessorPace } from "@kvorum/base";
import {
  SNAPSHOT_BUSY_MS,
  SNAPSHOT_REST_BYTES,
  SNAPSHOT_REST_MS,
  SNAPSHOT_REST_MS_MAX,
  SNAPSHOT_WORK_MS,
} from "./limits.js";

export interface GiveWayOptions {
  readonly clock: Clock;
  /** A count that changes with each request to the store. */
  readonly requests: () => number;
}

/**
 * Passes the chunks on, with pauses while clients are using the store. At full speed a snapshot
 * takes most of the event loop and a second processor, and client requests queue behind it.
 */
export async function* giveWay(
  chunks: AsyncIterable<Buffer>,
  { clock, requests }: GiveWayOptions,
): AsyncGenerator<Buffer, void, undefined> {
  const pace = new ProcessorPace(clock);
  let seen = requests();
  let busyUntilMs = Number.NEGATIVE_INFINITY;
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    yield chunk;
    if (requests() !== seen) busyUntilMs = clock.nowMs() + SNAPSHOT_BUSY_MS;
    seen = requests();
    if (bytes < SNAPSHOT_REST_BYTES) continue;
    bytes %= SNAPSHOT_REST_BYTES;
    if (clock.nowMs() >= busyUntilMs) continue;
    const limitedMs = Math.min(SNAPSHOT_REST_MS_MAX, pace.restMs(SNAPSHOT_WORK_MS));
    const restMs = Math.max(SNAPSHOT_REST_MS, limitedMs);
    await new Promise<void>((resolve) => clock.after(restMs, resolve));
  }
}
