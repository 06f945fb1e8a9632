import type { ValueEncoding } from "../../../shared/compression/value-encoding.ts";
import type { Backlog } from "../format/backlog.ts";
import type { LiveTable } from "../format/version-edit.ts";
import type { LinkedTables } from "../recovery/table-links.ts";

/** What the thread is started with. */
export interface StoreThreadData {
  readonly directory: string;
  /** The path under which the library has opened the store. */
  readonly location: string;
  readonly values: ValueEncoding;
  /** The tables whose large part remains to be verified, if any. */
  readonly unverified: LinkedTables | undefined;
}

/** The store's requests to its thread, other than commits and scans. */
export type Work =
  /** Sets whether each later commit also changes the last key, which `defragment` needs. */
  | { readonly kind: "span"; readonly isOn: boolean }
  /** Splits the tables into parts of about this size. */
  | { readonly kind: "cut"; readonly partBytes: number }
  /** Asks how far LevelDB is behind with its own compactions. */
  | { readonly kind: "backlog" }
  /** Lists the live tables. */
  | { readonly kind: "tables" }
  /** Estimates the unused fraction of the tables between two stored keys. */
  | { readonly kind: "unused"; readonly gte: Uint8Array; readonly lt: Uint8Array };

/** The result of each kind of `Work`. Buffers arrive as plain `Uint8Array`s. */
export interface Results {
  readonly span: undefined;
  /** See `boundsOfParts`. */
  readonly cut: readonly Uint8Array[];
  readonly backlog: Backlog;
  readonly tables: readonly LiveTable[];
  readonly unused: number;
}
