/** `bytes[start, end)`, to be written into. */
export interface FrameSpace {
  readonly bytes: Uint8Array;
  readonly start: number;
  readonly end: number;
}

/** The next chunk of a long response. */
export interface ResponsePiece {
  /** The total length of the response. Set only on its first chunk. */
  readonly responseBytes?: number;
  /** May be empty, if much was read for a response that is not complete yet. */
  readonly parts: readonly Uint8Array[];
}

/**
 * The destination of a watch stream's encoded WatchResponses: a gRPC call, a JSON stream or a test.
 * The methods always queue what they are given. Returning false signals backpressure: the stream
 * waits until its `drained` is called. No method may call back into the stream before it returns,
 * except to close it.
 */
export interface WatchOutput {
  /** The shared connection is congested, so past events are sent in short responses. */
  readonly isCongested?: boolean;
  /** Writes one response in several parts. Other streams share the bytes: never change them. */
  write(parts: readonly Uint8Array[]): boolean;
  /**
   * Writes a response of many megabytes, or its fragments. The output pulls chunks at the client's
   * pace, and calls the generator's `return` if it gives up. The stream waits for `drained`, which
   * is due after the last chunk; anything it writes meanwhile must follow that chunk. A pull may
   * throw an ApiError, after which the stream can only end.
   * Without this method the response is built at once and goes through `write`.
   */
  writeLong?(pieces: Generator<ResponsePiece, void, void>): void;
  /**
   * Many responses at once: `bytes[0, length)` holds them back to back, each behind gRPC's message
   * prefix (a zero byte, then its length in four bytes, big-endian). The memory is borrowed until
   * the call returns. Without this method each response goes through `write`.
   */
  writeFramed?(bytes: Uint8Array, length: number, responses: number): boolean;
  /**
   * The zero-copy form of `writeFramed`. Returns at least `bytesMin` of the output's send buffer,
   * to fill from its start and commit at once with `closeFrame`; undefined if it has none now.
   */
  openFrame?(bytesMin: number): FrameSpace | undefined;
  /** Sends the first `length` bytes of what `openFrame` gave. */
  closeFrame?(length: number, responses: number): boolean;
}

/** The hub's metrics. Only the hub changes them. */
export interface WatchCounters {
  /** etcd_debugging_mvcc_watch_stream_total */
  streams: number;
  /** etcd_debugging_mvcc_watcher_total */
  watchers: number;
  /** etcd_debugging_mvcc_slow_watcher_total: those that must catch up. */
  slowWatchers: number;
  /** Events handed to outputs, counted for each watcher. */
  eventsSent: number;
  /** Bytes of responses with events handed to outputs. */
  bytesSent: number;
  /** etcd_debugging_mvcc_pending_events_total: events that wait in a stream's queue. */
  pendingEvents: number;
  /** Their bytes; those that streams share count once. */
  pendingBytes: number;
}
