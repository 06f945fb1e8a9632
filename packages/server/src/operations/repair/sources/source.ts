import type { Clock, LogIndex, MainRevision } from "@kvorum/base";
import type { MemberOptions } from "../../../boot/member-options.ts";
import type { InstallContext } from "../../../state-machine/store/install-snapshot.ts";
import type { MemberWal } from "../member-wal.ts";
import type { Placement, StoreHead } from "../placement.ts";

/** A member that is being repaired. Its data directory and its WAL are locked. */
export interface RepairContext extends InstallContext {
  readonly wal: MemberWal;
  readonly clock: Clock;
  /** The member's settings; absent for a tool, which doesn't know them. */
  readonly settings?: MemberOptions;
  /** The path to which the old store is moved. It is kept there as evidence. */
  readonly evidence: string;
  readonly signal: AbortSignal | undefined;
  /** Called as a store is built. `totalBytes` is an estimate. */
  readonly onProgress: (doneBytes: number, totalBytes: number) => void;
}

/** A complete, durable and closed store beside the one in use. */
export interface NewStore {
  /** The name of its directory within the member's directory. */
  readonly name: string;
  /**
   * The new store's position. If `buildNewStore` has applied WAL entries to the store, `index` and
   * `term` include them, but the other fields still describe the store as its source supplied it.
   */
  readonly head: StoreHead;
  readonly placement: Placement;
  /** Names the source in the server log, such as "member 8e9e05c52164694d". */
  readonly source: string;
  /** The store's history could not be proven. It was accepted because its donor has a leader. */
  readonly isUnproven?: boolean;
  /** For a store whose index is unproven: the revisions that it must pass as the WAL is applied. */
  readonly expected?: readonly KnownRevision[];
}

/** The revision that the member's store had after the entry at `index`. */
export interface KnownRevision {
  readonly index: LogIndex;
  readonly revision: MainRevision;
}

/** What is needed to check a source. A check must not change the member. */
export type PlanContext = Pick<RepairContext, "fs" | "dataDir" | "wal" | "signal">;

/** What is needed to examine a store's content, which may take a temporary copy. */
export type SourceContext = Pick<RepairContext, "fs" | "dataDir" | "engine" | "clock"> & {
  readonly signal?: AbortSignal | undefined;
};

/** A source that was checked against the WAL, and whose store is yet to be built. */
export interface Plan {
  /** The store's index. */
  readonly index: LogIndex;
  /** As `NewStore.source`. */
  readonly source: string;
  /**
   * Two sentences for the operator. `checked` says what is known of the store's history.
   * `unchecked` says what only `build` would check.
   */
  readonly checked: string;
  readonly unchecked: string;
  build(context: RepairContext): Promise<NewStore>;
}

/**
 * A place to get a store from. Each source must make sure that its store shares the WAL's history.
 */
export interface RepairSource {
  /** Names the source in the list of what was tried, such as "its peers". */
  readonly name: string;
  /**
   * Builds a new store from this source.
   * @throws RepairError "UNSUITABLE" if no later try can succeed; any other error if one may
   */
  fetch(context: RepairContext): Promise<NewStore>;
  /** Throws what `fetch` would throw if the source has no suitable store. It builds nothing. */
  readonly check?: (context: PlanContext) => Promise<unknown>;
}
