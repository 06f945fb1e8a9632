import type { DirectoryLock, Engine } from "@kvorum/backends";
import type { Prng } from "@kvorum/base";
import type { TransportLimits } from "@kvorum/grpc";
import type { AutoCompaction } from "../shared/config/config.js";
import type { InitialCluster } from "../shared/config/initial-cluster.js";
import type { NameLookup } from "../shared/discovery/url-mismatch.js";
import type { Metrics } from "../shared/observe/metrics.js";
import type { DialTls } from "../shared/tls/dial-tls.js";
import type { StoreSettings } from "../state-machine/store/store-settings.js";
import type { PeerClient } from "./peer/peer-client.js";
import type { PeerTransport, PeerTransportOptions } from "./peer/peer-transport.js";
import type { StreamTimeouts } from "./peer/stream/stream-timeouts.js";

/** What a member admits with its memory. None of it concerns entries, which must always apply. */
export interface MemoryLimits {
  /** Items in all lists of one request. */
  readonly listItemsMax: number;
  readonly leasesMax: number;
  /** Snapshot downloads at once, and as many hashes and lists of a lease's keys. */
  readonly largeJobsMax: number;
  readonly callsBytesMax: number;
  readonly watchersBytesMax: number;
  /** Heap of users and roles above which they can't grow. */
  readonly authBytesMax: number;
}

/** What a member uses of its transport. Unlike the class, a simulation can implement it. */
export type MemberTransport = Omit<PeerTransport, "addRemote">;

/** A member's start options. Times are in milliseconds, sizes in bytes. */
export interface MemberOptions extends StoreSettings {
  readonly name: string;
  readonly dataDir: string;
  /** Undefined: inside the data directory. */
  readonly walDir: string | undefined;
  readonly engine: Engine;
  /** Keeps other processes out of the data directory; absent: a lock of the real file system. */
  readonly lockDirectory?: (directory: string) => Promise<DirectoryLock>;

  /**
   * Member name -> peer URLs, for all initial members. Called only if the data directory is new.
   * @throws Error saying what is wrong with the configuration
   */
  readonly initialCluster: () => InitialCluster | Promise<InitialCluster>;
  readonly initialClusterToken: string;
  /** "existing": this member was added to a running cluster and joins it. */
  readonly initialClusterState: "new" | "existing";
  /** --force-new-cluster: drop all other members from what the data directory holds. */
  readonly forceNewCluster?: boolean;
  readonly advertisePeerUrls: readonly string[];
  readonly advertiseClientUrls: readonly string[];
  /** For other members with https URLs. */
  readonly dialTls: DialTls | undefined;
  /** Time-outs of the streams to and from other members; undefined: etcd's defaults. */
  readonly peerTimeouts?: StreamTimeouts;
  /** Looks up host names in the peer URLs of a cluster that is joined; undefined: never. */
  readonly nameLookup?: NameLookup;
  /** Carries Raft messages and snapshots; absent: etcd's protocol over HTTP. */
  readonly createTransport?: (options: PeerTransportOptions) => MemberTransport;
  /** Sends requests to other members. */
  readonly peerClient: PeerClient;
  /** Whether it may open more peer connections than descriptors are reserved for; absent: no. */
  readonly hasSpareDescriptors?: () => boolean;

  /** Whether the first election time-out after a start is cut short. */
  readonly initialElectionTickAdvance?: boolean;
  readonly preVote: boolean;
  readonly learnersMax: number;
  readonly strictReconfigCheck: boolean;

  /** Applied entries between two Raft snapshots. */
  readonly snapshotCountEntries: number;
  readonly snapshotCatchUpEntries: number;
  /** Size at which the WAL begins a new file; absent: etcd's 64 MB. */
  readonly walSegmentBytes?: number;
  /** Files kept, 0 for all. */
  readonly walsMax: number;
  readonly snapshotsMax: number;
  readonly unsafeNoSync: boolean;

  /** 0: the default of 2 GiB; below 0: off. */
  readonly quotaBytes: number;
  /** Defragment at the start if the engine has this much unused space; 0 or absent: never. */
  readonly defragmentAtStartBytes?: number;
  readonly requestBytesMax: number;
  readonly txnOpsMax: number;
  /** Bytes of queued requests above which more are refused; absent: 256 MiB. */
  readonly proposalsQueuedBytesMax?: number;
  /** The transport's bounds that differ from its defaults. */
  readonly transportLimits?: Partial<TransportLimits>;
  /** Absent: none. */
  readonly memoryLimits?: MemoryLimits;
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
  /**
   * --downgrade-check-time: how often the leader checks whether a downgrade is done; 0 or absent:
   * never.
   */
  readonly downgradeCheckIntervalMs?: number;
  readonly watchProgressIntervalMs: number;
  readonly slowApplyMs: number;
  readonly slowRequestMs: number;

  readonly concurrentStreamsMax: number;
  readonly keepalive: {
    readonly minTimeMs: number;
    readonly intervalMs: number;
    readonly timeoutMs: number;
  };

  /** True if `fs` is in memory and ends with the member, so nothing is kept for a next start. */
  readonly isEphemeral?: boolean;
  readonly prng: Prng;
  readonly metrics: Metrics;
  /** This member was permanently removed from its cluster: the host stops it and exits. */
  readonly onRemoved: () => void;
}
