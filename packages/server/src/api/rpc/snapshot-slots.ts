import { ApiError } from "@kvorum/api";
import type { Clock } from "@kvorum/base";
import { Status, type StreamCall } from "@kvorum/grpc";
import { fail } from "./response/responder.ts";

/** A download whose client takes nothing for this long gives way. Source: as a revocable pin. */
const STALLED_MS = 5_000;

/**
 * Bounds the snapshot downloads in progress, each of which holds a view of the store and its buffers.
 * A stalled download yields its slot to a new one, so that hung clients can't prevent a backup.
 */
export class SnapshotSlots {
  readonly #slots: number;
  readonly #clock: Pick<Clock, "nowMs">;
  /** Since when each download waits for its client; Infinity while it doesn't. */
  readonly #downloads = new Map<StreamCall, { waitsSinceMs: number }>();

  constructor(slots: number, clock: Pick<Clock, "nowMs">) {
    this.#slots = slots;
    this.#clock = clock;
  }

  /**
   * Runs `send` in a slot. It reports whether it is waiting for its client.
   * @throws ApiError if no slot is free and no download has stalled
   */
  async run(
    call: StreamCall,
    send: (onWait: (isWaiting: boolean) => void) => Promise<void>,
  ): Promise<void> {
    if (this.#downloads.size >= this.#slots) this.#endStalled();
    const download = { waitsSinceMs: Number.POSITIVE_INFINITY };
    this.#downloads.set(call, download);
    try {
      await send((isWaiting) => {
        download.waitsSinceMs = isWaiting ? this.#clock.nowMs() : Number.POSITIVE_INFINITY;
      });
    } finally {
      this.#downloads.delete(call);
    }
  }

  #endStalled(): void {
    for (const [call, { waitsSinceMs }] of this.#downloads) {
      if (this.#clock.nowMs() - waitsSinceMs < STALLED_MS) continue;
      this.#downloads.delete(call);
      const text = "the snapshot was not read, and another download needed its memory: try again";
      fail(call, new ApiError(Status.RESOURCE_EXHAUSTED, text));
      call.onCancel?.();
      return;
    }
    const text = `too many snapshot downloads: the member's memory allows ${this.#slots} at once; try again later`;
    throw new ApiError(Status.RESOURCE_EXHAUSTED, text);
  }
}
