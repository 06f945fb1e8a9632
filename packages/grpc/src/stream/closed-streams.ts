/** Streams remembered after their end. */
const REMEMBERED = 1024;

/** How a stream ended: by the client's END_STREAM, or by a reset from either side. */
export type ClosedBy = "end" | "reset" | "unknown";

/**
 * A ring of the streams that ended last, to tell a client's error from frames that crossed with a
 * reset. A frame after the client's own END_STREAM is an error (RFC 9113 5.1, "closed"). A frame
 * after a reset is dropped, even if the client sent the reset: Netty sends its queued frames after
 * it.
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
