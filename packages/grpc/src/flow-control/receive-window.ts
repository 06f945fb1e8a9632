/**
 * The receiving side of flow control (RFC 9113 5.2), for a stream or a connection. The client may
 * send `available` more bytes. Credit for received bytes is returned in batches of half a window,
 * so that many small frames cost one WINDOW_UPDATE.
 */
export class ReceiveWindow {
  #windowBytes: number;
  #available: number;
  #owed = 0;

  constructor(windowBytes: number) {
    this.#windowBytes = windowBytes;
    this.#available = windowBytes;
  }

  /** Bytes received whose credit has not been returned yet. */
  get owed(): number {
    return this.#owed;
  }

  /** False when the client sent more than it was allowed to. */
  receive(bytes: number): boolean {
    this.#available -= bytes;
    this.#owed += bytes;
    return this.#available >= 0;
  }

  /** Enlarges the window permanently by `bytes`; the caller sends the WINDOW_UPDATE. */
  widen(bytes: number): void {
    this.#windowBytes += bytes;
    this.#available += bytes;
  }

  /** The caller grants `bytes` more than `takeUpdate` said, or fewer. Batches keep their size. */
  adjust(bytes: number): void {
    this.#available += bytes;
  }

  /**
   * The credit to return now, 0 for nothing yet; the caller sends the WINDOW_UPDATE.
   * @param isUrgent all that is owed, however little
   */
  takeUpdate(isUrgent = false): number {
    if (!isUrgent && this.#owed < this.#windowBytes >> 1) return 0;
    const update = this.#owed;
    this.#owed = 0;
    this.#available += update;
    return update;
  }
}
