import type { Clock } from "@kvorum/base";
import type { MemberWal } from "../repair/member-wal.js";
import type { InstallContext } from "../state/install-snapshot.js";
import type { StoppedStoreLocation } from "../storage/stopped-store.js";
import type { Losses } from "./begin-history.js";
import type { Survey } from "./survey.js";

export interface SalvageOptions extends StoppedStoreLocation {
  readonly clock: Clock;
  /** Snapshot files, and data directories of stopped members. */
  readonly sources: readonly string[];
  /** Takes a source although nothing proves that it is of the member's history. */
  readonly isForced: boolean;
  /** Called once, before the member's data change. They stay as they are unless it returns true. */
  readonly approve: (report: SalvageReport) => boolean;
  /** Called as a store is read, with the bytes so far and the size of its files. */
  readonly onProgress?: (doneBytes: number, totalBytes: number) => void;
}

export type SalvageReport =
  | { readonly kind: "intact" }
  /** An earlier salvage has only its last steps left. */
  | { readonly kind: "interrupted" }
  /** Nothing is lost, and the member stays as it is in its cluster. */
  | ({ readonly kind: "repair" } & Origins)
  /** The member founds a new history, which its `otherMembers` are not part of. */
  | ({ readonly kind: "loss"; readonly losses: Losses; readonly otherMembers: number } & Origins);

/** Where the new store's records come from. */
export interface Origins {
  /** The source that stands in for the member's store; undefined if none does. */
  readonly replacement: string | undefined;
  /** The number of records that were added from each store, by its path. */
  readonly taken: ReadonlyMap<string, number>;
}

/** A locked member, and what is readable of it and its sources. */
export interface Salvage extends InstallContext, Pick<SalvageOptions, "clock" | "approve"> {
  /** Undefined if it is corrupt or missing. */
  readonly wal: MemberWal | undefined;
  /** Undefined if nothing of it can be read. */
  readonly own: Survey | undefined;
  /** `own`, and then the sources. */
  readonly stores: readonly Survey[];
}

/** For the corruption note, if the member has left none. */
export const SALVAGE_REASON = "an operator has salvaged the store with kvorumutl accept";
