import type { BackendStat } from "../../../port/port.ts";
import type { CommitThread } from "../../../shared/commit/commit-thread.ts";
import type { ValueEncoding } from "../../../shared/compression/value-encoding.ts";

/** The store's requests to its commit thread, other than commits. */
export type Work =
  /** Opens the store, and changes nothing. `path` leads to its file until the response. */
  | { readonly kind: "open"; readonly path: string }
  /** Creates an empty copy of the store. */
  | { readonly kind: "beginCopy" }
  /** Copies some more; a long step is for a store without requests. */
  | { readonly kind: "copyStep"; readonly isLong: boolean }
  /** Copies what is left; the store waits with commits. */
  | { readonly kind: "finishCopy" }
  /** Closes the copy, whatever its state. */
  | { readonly kind: "endCopy" }
  /** Goes on with another data file. */
  | { readonly kind: "move"; readonly file: string };

export interface Result {
  readonly stat: BackendStat;
  /** After a step: the bytes of all copied records, and of their pages. */
  readonly copied?: {
    readonly bytes: number;
    readonly pagesBytes: number;
    readonly isComplete: boolean;
  };
}

export type Commits = CommitThread<Work, Result>;

/** What the thread is started with. */
export interface CommitThreadData {
  readonly file: string;
  /** Default: plain. */
  readonly values?: ValueEncoding;
  /** The pages are in the format that Kvorum reads directly. */
  readonly isKnownForm: boolean;
  /** Nothing is synced; no other thread has the file open. */
  readonly isUnsynced?: boolean;
  /** The cells of its `ExitGate`. */
  readonly gate: Int32Array;
}
