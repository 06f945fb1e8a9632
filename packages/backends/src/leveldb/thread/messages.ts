import type { ValueEncoding } from "../../compression/value-encoding.js";
import type { SentError } from "../../errors/sent-error.js";
import type { Backlog } from "../format/backlog.js";
import type { LiveTable } from "../format/version-edit.js";
import type { LinkedTables } from "../repair/table-links.js";

/** What the thread is started with. */
export interface StoreThreadData {
  readonly directory: string;
  readonly values: ValueEncoding;
  /** Whose large part is to be verified, if any. */
  readonly unverified: LinkedTables | undefined;
}

/** The store's requests to its worker, other than scans; answered in order. */
export type ThreadRequest =
  /** The first `length` bytes of `packed` are the operations, as in `CommitRequest`. */
  | {
      readonly kind: "commit";
      readonly id: number;
      readonly packed: ArrayBuffer;
      readonly length: number;
    }
  /** Whether each commit from now on is to change the last key, too, as `defragment` needs it. */
  | { readonly kind: "span"; readonly id: number; readonly isOn: boolean }
  /** Asks for the bounds of parts of about so many bytes that hold all tables. */
  | { readonly kind: "cut"; readonly id: number; readonly partBytes: number }
  /** Asks whether LevelDB has compactions of its own to do. */
  | { readonly kind: "backlog"; readonly id: number }
  /** Asks for the tables that there are. */
  | { readonly kind: "tables"; readonly id: number }
  /** Asks which fraction of the tables between two stored keys is unused. */
  | {
      readonly kind: "unused";
      readonly id: number;
      readonly gte: Uint8Array;
      readonly lt: Uint8Array;
    }
  /** Closes the store in the thread; nothing may be asked after it. */
  | { readonly kind: "closeStore"; readonly id: number };

export interface ThreadAnswer {
  readonly kind: "done";
  readonly id: number;
  readonly packed?: ArrayBuffer | undefined;
  readonly bounds?: readonly Uint8Array[] | undefined;
  readonly unusedShare?: number | undefined;
  readonly backlog?: Backlog | undefined;
  readonly tables?: readonly LiveTable[] | undefined;
  readonly error?: SentError | undefined;
}

/** Unsolicited: the thread could not remove tables that are no longer used. */
export interface UnusedSpace {
  readonly kind: "unusedSpace";
  readonly error: SentError;
}
