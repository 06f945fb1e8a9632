/** Streams remembered after their end. */
const REMEMBERED = 1024;

/** How a stream ended: by the client's END_STREAM, or by a reset from either side. */
export type ClosedBy = "end" | "reset" | "unknown";

/**
 * The last streams that ended, to tell a client's error from frames that crossed with a reset:
 * what comes after the client's own end is an error (RFC 9113 5.1, "closed"), and what comes after a
 * reset is dropped. That includes the client's own reset: Netty sends its queued frames after
 * it. A ring; the oldest is forgotten.
 */
export class ClosedStreams {
  /** Stream id for "end", its negative for "reset". Made when the first stream has ended. */
  #ring: Int32Array | undefined;
  #next = 0;

  add(streamId: number, by: "end" | "reset"): void {
    this.#ring ??= new Int32Array(REMEMBERED);
    this.#ring[this.#next] = by === "end" ? streamId : -streamId;
    this.#next = (this.#next + 1) % REMEMBERED;
  }

  closedBy(streamId: number): ClosedBy {
    if (this.#ring === undefined) return "unknown";
    if (this.#ring.includes(streamId)) return "end";
    return this.#ring.includes(-streamId) ? "reset" : "unknown";
  }
}
