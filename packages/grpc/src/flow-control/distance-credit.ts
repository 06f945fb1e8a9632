import { distance, type TransportLimits } from "../limits.ts";

/**
 * Extra receive window beyond `connectionWindowBytes`, so that a distant client can fill its link.
 * It follows the bytes that the server processes per round trip, not those that the client offers.
 * So it shrinks under overload, and at most a few round trips' work is queued.
 */
export class DistanceCredit {
  readonly #limits: TransportLimits;
  readonly #greetedMs: number;
  #roundTripMs: number | undefined;
  /** The start of the current measurement, and the bytes processed since. */
  #sinceMs: number;
  #doneBytes = 0;
  #wantedBytes = 0;
  #bytes = 0;

  /** @param greetedMs when the server's SETTINGS were written */
  constructor(limits: TransportLimits, greetedMs: number) {
    this.#limits = limits;
    this.#greetedMs = greetedMs;
    this.#sinceMs = greetedMs;
  }

  /** The credit that the client has now. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The handshake gives the round trip. A later ping would also measure the client's own queue. */
  onSettingsAck(arrivedMs: number): void {
    if (this.#roundTripMs !== undefined) return;
    this.#roundTripMs = Math.min(arrivedMs - this.#greetedMs, distance.roundTripMsMax);
    this.#sinceMs = arrivedMs;
  }

  /** A message of at least `distance.messageBytesMin` is being read. */
  onMessage(bytes: number): void {
    this.#doneBytes += bytes;
  }

  /**
   * Adjusts a window update of `batchBytes` that is about to be sent.
   * @returns what to add to it; at least `-batchBytes`, since credit shrinks only by being withheld
   */
  adjust(batchBytes: number, nowMs: number): number {
    const roundTripMs = this.#roundTripMs ?? 0;
    if (roundTripMs < distance.roundTripMsMin) return 0;
    const elapsedMs = nowMs - this.#sinceMs;
    if (elapsedMs >= roundTripMs) {
      const { connectionWindowBytes, distantWindowBytesMax } = this.#limits;
      const fitting = Math.floor((this.#doneBytes * distance.roundTrips * roundTripMs) / elapsedMs);
      const windowBytes = Math.min(fitting, distantWindowBytesMax);
      this.#wantedBytes = Math.max(0, windowBytes - connectionWindowBytes);
      this.#sinceMs = nowMs;
      this.#doneBytes = 0;
    }
    const change = Math.max(this.#wantedBytes - this.#bytes, -batchBytes);
    this.#bytes += change;
    return change;
  }
}
