/**
 * One kind of unary request: how the next one is written and what its response must be. One object
 * serves all calls of a load; what belongs to a call is in `CallState`.
 */
export interface Operation {
  /** "/package.Service/Method". */
  readonly path: string;
  readonly requestBytesMax: number;
  /** True when each success makes a revision of its own, so that no two responses may share one. */
  readonly makesRevision: boolean;
  /** A second request that follows a correct response; both are timed and counted as one call. */
  readonly next?: Operation;
  /** Writes a request at `at`; returns the offset behind it. */
  write(into: Buffer, at: number, state: CallState): number;
  /** What is wrong with a response, or undefined. */
  check(bytes: Buffer, start: number, end: number, state: CallState): string | undefined;
  /** For a stream of responses: what is wrong with all of them together. One response has none. */
  checkEnd?(state: CallState): string | undefined;
}

/** What one call remembers from its request to its response. */
export interface CallState {
  /** When it was started, or should have been. */
  readonly startedMs: number;
  /** The number of the key that was asked for. */
  key: number;
  /** The revision in the header of the response. */
  revision: number;
  /** Records seen, over all messages of a stream of responses. */
  records: number;
}
