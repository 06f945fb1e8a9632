import type { DataDirPaths } from "../../data-dir/data-dir-paths.ts";
import type { NewCluster } from "../../data-dir/snapshot/restore-options.ts";

/**
 * What an empty member knows of its backup. A target may hang and a restore takes minutes, so both
 * run in the background, while the member goes on looking for its cluster.
 */
export interface BackupWatch {
  /** Why no empty cluster may be founded; undefined if the target has just been found empty. */
  readonly objection: string | undefined;
  /** Begins a look at the target if one is due, and resolves when it ends or after a moment. */
  look(): Promise<void>;
  /**
   * With --restore-from-backup, begins to stage the newest state, if the archive allows that. Call
   * it only while this member may found the cluster.
   * @returns the staged revision, once that is complete and still the archive's newest
   */
  stage(): number | undefined;
  /** Ends the work in the background. A staged state stays. */
  stop(): Promise<void>;
}

export interface FoundingPlace {
  readonly dataDir: DataDirPaths;
  /** The cluster that this member would found. */
  readonly cluster: NewCluster;
}
