import type { Clock, LogIndex } from "@kvorum/base";
import type { MemberOptions } from "../member-options.js";
import type { InstallContext } from "../state/install-snapshot.js";
import type { MemberWal } from "./member-wal.js";
import type { Placement, StoreHead } from "./placement.js";

/** A member that is being repaired. Its data directory and its WAL are locked. */
export interface RepairContext extends InstallContext {
  readonly wal: MemberWal;
  readonly clock: Clock;
  /** The member's settings; absent for a tool, which doesn't know them. */
  readonly settings?: MemberOptions;
  /** Where the old store is moved to. */
  readonly evidence: string;
  readonly signal: AbortSignal | undefined;
  /** Called as a store is built. `totalBytes` is an estimate. */
  readonly onProgress: (doneBytes: number, totalBytes: number) => void;
}

/** A complete, durable and closed store beside the one in use. */
export interface NewStore {
  /** The name of its directory within the member's directory. */
  readonly name: string;
  /** If the WAL was applied to the store, only the index and the term have moved. */
  readonly head: StoreHead;
  readonly placement: Placement;
  /** For the log, such as "member 8e9e05c52164694d". */
  readonly source: string;
  /** Only a leader has vouched for its history. */
  readonly isUnproven?: boolean;
}

/** What it takes to check a source. Nothing may be changed with it. */
export type PlanContext = Pick<RepairContext, "fs" | "dataDir" | "wal" | "signal">;

/** A source that was checked against the WAL, and whose store is yet to be built. */
export interface Plan {
  /** The store's index. */
  readonly index: LogIndex;
  /** As `NewStore.source`. */
  readonly source: string;
  /** Sentences for the operator: what shows the store's history, and what only `build` checks. */
  readonly checked: string;
  readonly unchecked: string;
  build(context: RepairContext): Promise<NewStore>;
}

/** Somewhere to get a store from. It must make sure that the store shares the WAL's history. */
export interface RepairSource {
  /** For the list of what was tried, such as "its peers". */
  readonly name: string;
  /** @throws RepairError "UNSUITABLE" if no later try can succeed; any other error if one may */
  fetch(context: RepairContext): Promise<NewStore>;
  /** Throws as `fetch` would if it has no store, and builds none. */
  readonly check?: (context: PlanContext) => Promise<unknown>;
}
