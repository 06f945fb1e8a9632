import type { Backend, Bucket } from "@kvorum/backends";
import type { Clock } from "@kvorum/base";

/** Adds a record to the commit that is being sealed; takes ownership of both byte arrays. */
export type CommitPut = (bucket: Bucket, key: Uint8Array, value: Uint8Array) => void;

export interface BufferedBackendOptions {
  /** Owned: `close` closes it. */
  readonly backend: Backend;
  /** Nothing was ever committed to the engine; it is asked for no view until the first commit. */
  readonly isNew?: boolean;
  readonly clock: Clock;
  /** Longest time that a write waits before its commit begins, while none is under way. */
  readonly commitIntervalMs?: number;
  /** While small writes keep coming, their commit may wait further intervals, up to this long. */
  readonly commitDelayMsMax?: number;
  /** Operations after which a commit begins without waiting for the interval. */
  readonly commitOpsMax?: number;
  /** Waiting bytes above which `pressure` is on. */
  readonly bufferedBytesPressure?: number;
  /**
   * Called synchronously when a commit is sealed, in a turn of its own, never amid a write: what it
   * puts (consistentIndex, term, confState) goes into that commit.
   */
  readonly beforeCommit?: (put: CommitPut) => void;
  readonly afterCommit?: (info: { readonly durationMs: number; readonly ops: number }) => void;
  /** A commit failed, or `fail` was called; called once. Nothing can be written any more. */
  readonly onFault: (error: unknown) => void;
}
