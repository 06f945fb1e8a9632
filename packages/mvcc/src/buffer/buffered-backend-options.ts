import type { Backend, Bucket } from "@kvorum/backends";
import type { Clock } from "@kvorum/base";

/** Adds a record to the commit that is being sealed; takes ownership of both byte arrays. */
export type CommitPut = (bucket: Bucket, key: Uint8Array, value: Uint8Array) => void;

/** Is told where the engine's time goes. */
export interface EngineMeter {
  /** `bytes` as the write buffer holds them, before any compression. */
  committed(info: {
    readonly durationMs: number;
    readonly ops: number;
    readonly bytes: number;
  }): void;
  /** Called for one get in `limits.timedGetsOneIn`. */
  got?(durationMs: number): void;
  /** Called for each batch of a scan, with the wait for the event loop. */
  scanned?(durationMs: number): void;
}

export interface BufferedBackendOptions {
  /** Owned: `close` closes it. */
  readonly backend: Backend;
  /** The engine has no commit yet, so no view is requested from it until the first one. */
  readonly isNew?: boolean;
  readonly clock: Clock;
  /** The longest wait between a write and the start of its commit, if none is in flight. */
  readonly commitIntervalMs?: number;
  /** While small writes keep coming, their commit may wait further intervals, up to this long. */
  readonly commitDelayMsMax?: number;
  /** Operations after which a commit begins without waiting for the interval. */
  readonly commitOpsMax?: number;
  /** Buffered bytes above which `pressure` signals backpressure. */
  readonly bufferedBytesPressure?: number;
  /**
   * Called synchronously when a commit is sealed, in a turn of its own, never amid a write: what it
   * puts (consistentIndex, term, confState) goes into that commit.
   */
  readonly beforeCommit?: (put: CommitPut) => void;
  readonly meter?: EngineMeter | undefined;
  /** A commit failed, or `fail` was called; called once. Nothing can be written any more. */
  readonly onFault: (error: unknown) => void;
}
