import type { kvorumpb } from "@kvorum/api";
import type { DirectoryLock } from "@kvorum/backends";
import type { ApiOptions } from "../api/rpc/api-options.ts";
import type { EmptyMember } from "../replication/peer/http/handlers/join-handlers.ts";
import type { AutoCompaction } from "../shared/config/config.ts";
import type { InitialCluster } from "../shared/config/initial-cluster.ts";
import type { NameLookup } from "../shared/discovery/url-mismatch.ts";
import type { BackupWatch, FoundingPlace } from "./join/backup-watch.ts";

/**
 * A member's start options. Each lower layer declares those that it reads: `StoreSettings`,
 * `ReplicationOptions` and `ApiOptions`. Times are in milliseconds, sizes in bytes.
 */
export interface MemberOptions extends ApiOptions {
  readonly dataDir: string;
  /** Undefined: inside the data directory. */
  readonly walDir: string | undefined;
  /** Keeps other processes out of the data directory; absent: a lock of the real file system. */
  readonly lockDirectory?: (directory: string) => Promise<DirectoryLock>;

  /**
   * Member name -> peer URLs, for all initial members. Called only if the data directory is new.
   * @throws Error saying what is wrong with the configuration
   */
  readonly initialCluster: () => InitialCluster | Promise<InitialCluster>;
  /** "existing": this member joins a running cluster, and never founds an empty one. */
  readonly initialClusterState: "new" | "existing";
  /**
   * The member waits to join or found a cluster. The host must serve the peer port for it, until
   * this is called again with undefined.
   */
  readonly onEmpty?: (member: EmptyMember | undefined) => void;
  /** For a member that would found a cluster; absent without --backup-url. */
  readonly watchBackup?:
    | ((options: MemberOptions, place: FoundingPlace) => BackupWatch)
    | undefined;
  /** --restore-from-backup; it needs `watchBackup`. */
  readonly restoresFromBackup?: boolean;
  /** --force-new-cluster: drop all other members from what the data directory holds. */
  readonly forceNewCluster?: boolean;
  readonly advertiseClientUrls: readonly string[];
  /** Looks up host names in the peer URLs of a cluster that is joined; undefined: never. */
  readonly nameLookup?: NameLookup;

  /** Whether the first election time-out after a start is cut short. */
  readonly initialElectionTickAdvance?: boolean;

  /** 0: the default of 2 GiB; below 0: off. */
  readonly quotaBytes: number;
  /** Defragment at the start if the engine has this much unused space; 0 or absent: never. */
  readonly defragmentAtStartBytes?: number;
  /** --auto-compaction-mode and -retention; absent: off. */
  readonly autoCompaction?: AutoCompaction;
  /** --auto-repair: a start repairs a corrupt store; absent: it fails. */
  readonly autoRepair?: boolean;
  /**
   * The host is restarted after `onFault`, so the member may end itself to be repaired; absent: it
   * keeps serving as long as no request needs a corrupt record.
   */
  readonly exitsForRepair?: boolean;
  /** --scrub-interval; 0 or absent: never. */
  readonly scrubIntervalMs?: number;
  /** The certificates and CAs that the host uses; absent: none. */
  readonly certificates?: () => kvorumpb.Certificate[];
  readonly slowApplyMs: number;
  readonly slowRequestMs: number;
  /** This member was permanently removed from its cluster: the host stops it and exits. */
  readonly onRemoved: () => void;
}
