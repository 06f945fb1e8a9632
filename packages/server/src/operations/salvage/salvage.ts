import type { Clock } from "@kvorum/base";
import type { InstallContext } from "../../state-machine/store/install-snapshot.ts";
import type { StoppedStoreLocation } from "../offline/stopped-store.ts";
import type { Witnesses } from "../repair/refute-store.ts";
import type { Losses } from "./begin-history.ts";
import type { Survey } from "./survey.ts";

export interface SalvageOptions extends StoppedStoreLocation {
  readonly clock: Clock;
  /** Snapshot files, and data directories of stopped members. */
  readonly sources: readonly string[];
  /** Called once, before anything is changed. The salvage proceeds only if it returns true. */
  readonly approve: (report: SalvageReport) => boolean;
  /** Called as a store is read, with the bytes so far and the size of its files. */
  readonly onProgress?: (doneBytes: number, totalBytes: number) => void;
}

export type SalvageReport =
  | { readonly kind: "intact" }
  /** An earlier salvage was interrupted, and only its last steps remain. */
  | { readonly kind: "interrupted"; readonly isRepair: boolean }
  /** Nothing is lost, and the member remains in its cluster. */
  | ({ readonly kind: "repair" } & Origins)
  /** Data is or may be lost. The member starts a new history, without its `otherMembers`. */
  | ({
      readonly kind: "loss";
      readonly losses: Losses;
      readonly otherMembers: number;
      /** The sources that are used although nothing proves their history. */
      readonly unproven: readonly string[];
    } & Origins);

/** Where the new store's records come from. */
export interface Origins {
  /** The source that replaces the member's store; undefined if its own store is used. */
  readonly replacement: string | undefined;
  /** The number of records that were added from each store, by its path. */
  readonly taken: ReadonlyMap<string, number>;
}

/** A member whose data directory is locked, and what can be read of it and of the other sources. */
export interface Salvage
  extends InstallContext,
    Witnesses,
    Pick<SalvageOptions, "clock" | "approve"> {
  /** The member's own store; undefined if nothing of it can be read. */
  readonly own: Survey | undefined;
  /** Why `own` is undefined. */
  readonly ownDamage: Error | undefined;
  /** `own`, and then the sources. */
  readonly stores: readonly Survey[];
}

/** The reason in the corruption note, if the member has not written a note itself. */
export const SALVAGE_REASON = "an operator has salvaged the store with kvorumutl accept";
