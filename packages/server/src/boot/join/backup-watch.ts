import type { LogIndex, MainRevision } from "@kvorum/base";
import type { DataDirPaths } from "../../data-dir/data-dir-paths.ts";
import type { NewCluster } from "../../data-dir/snapshot/restore-options.ts";

/**
 * What an empty member knows of its backup. A target may hang and a restore takes minutes, so both
 * run in the background, while the member goes on looking for its cluster.
 */
export interface BackupWatch {
  /** Why no empty cluster may be founded; undefined if the target has just been found empty. */
  readonly objection: string | undefined;
  readonly sight: Sight;
  /** Begins a look at the target if one is due, and resolves when it ends or after a moment. */
  poll(): Promise<void>;
  /**
   * With --restore-from-backup, takes the next step of a restore, if the archive allows that: it
   * begins to stage the newest state, or takes the archive over. Call it only while this member may
   * found the cluster.
   * @returns the staged state once the former cluster is fenced; it must then be placed
   */
  restore(): Promise<Staged | undefined>;
  /** Ends the work in the background. A staged state stays. */
  stop(): Promise<void>;
}

/** What an empty member has seen at its target. The other listed members compare it with theirs. */
export interface Sight {
  readonly hasLooked: boolean;
  /** Names the archive's end; empty if the member sees no archive, or can't read the target. */
  readonly view: string;
}

export interface Staged {
  readonly revision: MainRevision;
  /** The new cluster's Raft log continues the archive's, after this index. */
  readonly index: LogIndex;
}

export interface FoundingPlace {
  readonly dataDir: DataDirPaths;
  /** The cluster that this member would found. */
  readonly cluster: NewCluster;
}
