import type { Engine } from "@kvorum/backends";
import type { Prng } from "@kvorum/base";
import type { Metrics } from "../shared/observe/metrics.ts";
import type { Phase } from "../shared/observe/phase.ts";
import type { DialTls } from "../shared/tls/dial-tls.ts";
import type { StoreSettings } from "../state-machine/store/store-settings.ts";
import type { PeerClient } from "./peer/peer-client.ts";
import type { PeerTransport, PeerTransportOptions } from "./peer/peer-transport.ts";
import type { StreamTimeouts } from "./peer/stream/stream-timeouts.ts";

/** What a member uses of its transport. Unlike the class, a simulation can implement it. */
export type MemberTransport = Omit<PeerTransport, "addRemote">;

/** The options of a member that concern Raft, its log and its peers. */
export interface ReplicationOptions extends StoreSettings {
  readonly name: string;
  readonly engine: Engine;
  readonly initialClusterToken: string;
  readonly advertisePeerUrls: readonly string[];
  /** Whether the operator has named them with --initial-advertise-peer-urls. */
  readonly arePeerUrlsGiven?: boolean;
  /** --join, sorted; absent: the member neither joins by itself nor admits others. */
  readonly joinUrls?: readonly string[] | undefined;
  /** --initial-cluster-token, if it was given. Members with different ones don't admit each other. */
  readonly joinToken?: string | undefined;
  /** For other members with https URLs. */
  readonly dialTls: DialTls | undefined;
  /** Time-outs of the streams to and from other members; undefined: etcd's defaults. */
  readonly peerTimeouts?: StreamTimeouts;
  /** Carries Raft messages and snapshots; absent: etcd's protocol over HTTP. */
  readonly createTransport?: (options: PeerTransportOptions) => MemberTransport;
  /** Sends requests to other members. */
  readonly peerClient: PeerClient;
  /** Whether it may open more peer connections than descriptors are reserved for; absent: no. */
  readonly hasSpareDescriptors?: () => boolean;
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
  readonly requestBytesMax: number;
  /** Bytes of queued requests above which more are refused; absent: 256 MiB. */
  readonly proposalsQueuedBytesMax?: number;
  /**
   * --downgrade-check-time: how often the leader checks whether a downgrade is done; 0 or absent:
   * never.
   */
  readonly downgradeCheckIntervalMs?: number;

  /** True if `fs` is in memory and ends with the member, so nothing is kept for a next start. */
  readonly isEphemeral?: boolean;
  readonly prng: Prng;
  readonly metrics: Metrics;
  /** The steps of the start enter their phases. The host enters "serving". */
  readonly phase: Phase;
}
