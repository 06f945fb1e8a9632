import type { BackendStat } from "../../port/port.ts";
import type { CommitThread } from "../../shared/commit/commit-thread.ts";
import type { SqliteSettings } from "./settings.ts";

/** What a writing thread is started with. */
export interface WriterData extends SqliteSettings {
  readonly file: string;
}

/** The store's requests to its commit thread, other than commits. */
export type Work =
  /** The worker responds when the store is open. */
  | "open"
  /** Rewrites one step of half-empty pages, after this key. */
  | { readonly repackAfter: Uint8Array }
  /** Gives one step of free pages back. */
  | "vacuum"
  /** Checkpoints the WAL, and truncates both it and the file. */
  | "checkpoint";

/** Every response is the size of the store after it. */
export interface WorkDone extends BackendStat {
  /** Where the next step of a repacking begins, if there is one. */
  readonly repackAfter?: Uint8Array | undefined;
}

export type Committer = CommitThread<Work, WorkDone>;

/** What a view in the scanning thread needs from the store. */
export interface ViewParameters {
  /** A read-only descriptor of the file. */
  readonly descriptor: number;
}
