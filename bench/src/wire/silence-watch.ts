import type { Call } from "./call.ts";

/** How long a server may owe a handshake or a response. etcd gives up a write after 7 s. */
export const SILENCE_MS_MAX = 30_000;
/** The same for work on a whole store, and for the calls that such work blocks. */
export const MAINTENANCE_MS_MAX = 30 * 60_000;
const MAINTENANCE = /\/(Compact|Defragment|Snapshot)$/;

/** The owner calls `check` this often within the limit. */
export const CHECKS = 6;

/**
 * Finds a call that the server has left without a response, however busy the connection's other
 * calls are. It follows only the oldest call that waits, so a queue that moves is no hang, and a
 * call costs no timer. It counts checks instead of time, so a pause of the bench does not count.
 *
 * A server is suspended only while no call waits for it: see `YieldTurn` and `Call.isIdle`.
 */
export class SilenceWatch {
  readonly #limitMs: number;
  #streamId = 0;
  #hasBegun = false;
  #checks = 0;

  constructor(limitMs: number) {
    this.#limitMs = limitMs;
  }

  onData(streamId: number): void {
    if (streamId !== this.#streamId) return;
    this.#hasBegun = true;
    this.#checks = 0;
  }

  /** @returns why the connection must be given up, if it must */
  check(oldest: Call | undefined): string | undefined {
    if (oldest?.streamId !== this.#streamId) {
      [this.#streamId, this.#hasBegun, this.#checks] = [oldest?.streamId ?? 0, false, 0];
      return undefined;
    }
    const isLong = !this.#hasBegun && MAINTENANCE.test(oldest.path);
    const limitMs = isLong ? MAINTENANCE_MS_MAX : this.#limitMs;
    if (++this.#checks * this.#limitMs < CHECKS * limitMs) return undefined;
    return `${oldest.path} got no response for ${limitMs / 1000} s`;
  }
}
