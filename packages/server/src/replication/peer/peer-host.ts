import type { joinpb, kvorumpb } from "@kvorum/api";
import type { Coding } from "@kvorum/backends/recordstream";
import type { LeaseId, MainRevision, MemberId } from "@kvorum/base";
import type { HashCaller } from "@kvorum/mvcc";
import type { Entry, Message } from "@kvorum/raft";
import type { ArrivingStore } from "../../data-dir/snapshot/send-store.ts";
import type { ClusterMember } from "../../shared/cluster/cluster-member.ts";
import type { DonorResponse, RepairRequest } from "./codec/repair-codec.ts";
import type { HistoryGate } from "./history-gate.ts";

/**
 * What a member does for the others, as its transport sees it. Methods that return a promise report
 * refusals in their result; a rejected promise results in status 500.
 */
export interface PeerHost extends PeerQueries {
  readonly history: HistoryGate;
  /** Takes a message of another member into raft. Addressed to this member, not of a removed one. */
  step(message: Message): void;
  isRemoved(id: MemberId): boolean;
  /** A message to `id` was lost, so raft should probe before it sends more. */
  reportUnreachable(id: MemberId): void;
  /** All streams to and from `id` have broken, and a dial has failed since. Once for each loss. */
  reportLost(id: MemberId): void;
  /** Whether a proposal given to the transport may yet have to be repeated. */
  keepsProposal(proposal: Message): boolean;
  /** The entries of such a proposal to repeat now: those that a caller waits for. */
  awaitedEntries(proposal: Message): readonly Entry[];
  /** Once for each snapshot given to the transport. */
  reportSnapshot(sent: Pick<Message, "to" | "term">, arrived: boolean): void;
  /**
   * Saves a leader's db file; resolves once it is durable. The transport then steps `message`.
   * @param db the file's bytes as they arrive; ends early with an error when the sender goes away
   */
  receiveSnapshot(message: Message, db: AsyncIterable<Buffer>): Promise<void>;
  /** The same of a leader's store as records or files. */
  receiveStore(message: Message, store: ArrivingStore): Promise<void>;
  /** Discards the snapshot of a `message` that is not stepped, e.g. from a since-removed sender. */
  dropSnapshot(message: Message): void;
  /** Responds to a member that repairs its store, and begins to send this one if it is ordered. */
  donate(request: RepairRequest, coding: Coding): DonorResponse;
  capacity(): Capacity;
  /** Undefined if this member makes no backup. It is sent as JSON. */
  backupStanding(): object | undefined;
  /** Undefined if this member runs without --join. */
  sponsor(): PeerSponsor | undefined;
  /** A member of another cluster has sent a Raft request. */
  onStranger(stranger: kvorumpb.Stranger): void;
  /** Another member says that this one was removed from the cluster for good. May come repeatedly. */
  onRemoved(): void;
}

/** Admits empty members to the cluster. */
export interface PeerSponsor {
  presence(): joinpb.Presence;
  admit(joiner: joinpb.JoinRequest, caller: JoinCaller): Promise<joinpb.JoinResponse>;
}

export interface JoinCaller {
  /** The peer port has verified the caller's certificate. */
  readonly hasCertificate: boolean;
}

/** What others may ask besides raft, each an endpoint of the peer port. */
export interface PeerQueries {
  /** Sorted by id. */
  members(): readonly ClusterMember[];
  /** @param token identifies the user who asked for it; undefined without one */
  promote(id: MemberId, token: string | undefined): Promise<PromoteResponse>;
  /** @param revision 0 means the latest */
  hashKv(revision: MainRevision, caller: HashAsker): Promise<PeerHashResponse>;
  /** @returns the TTL of each in seconds; 0 for one that is expired, unknown or has a checkpoint */
  renewLeases(ids: readonly LeaseId[]): Promise<number[]>;
  /** Waits until committed entries are applied before it reports a lease as not found. */
  leaseKeepAlive(id: LeaseId): Promise<PeerKeepAliveResponse>;
  leaseTimeToLive(id: LeaseId, withKeys: boolean): Promise<PeerTimeToLiveResponse>;
  /** After a linearizable read. */
  downgradeEnabled(): Promise<DowngradeEnabledResponse>;
  version(): PeerVersions;
}

export type PromoteResponse =
  | { readonly kind: "promoted"; readonly members: readonly ClusterMember[] }
  | { readonly kind: "unknown-member" | "not-a-learner" | "learner-not-ready" }
  /** Logged; the caller is told nothing. */
  | { readonly kind: "failed"; readonly reason: string };

export interface HashAsker extends HashCaller {
  /** How long it waits, if it has said so. */
  readonly timeoutMs?: number;
}

export type PeerHashResponse =
  | {
      readonly kind: "hash";
      /** The store's revision when it was hashed. */
      readonly currentRevision: MainRevision;
      /** Unsigned, 32 bits. */
      readonly hash: number;
      /** -1 when nothing was compacted. */
      readonly compactRevision: MainRevision;
      /** Up to which the hash goes. */
      readonly hashRevision: MainRevision;
    }
  | { readonly kind: "compacted" | "future-revision" }
  | { readonly kind: "failed"; readonly reason: string };

export type LeaseRefusal = {
  readonly kind: "not-found" | "not-primary" | "timed-out";
};

export type PeerKeepAliveResponse =
  { readonly kind: "renewed"; readonly ttlSeconds: number } | LeaseRefusal;

export type PeerTimeToLiveResponse =
  | {
      readonly kind: "found";
      /** What is left, rounded down. */
      readonly ttlSeconds: number;
      readonly grantedTtlSeconds: number;
      /** The keys in their wire format, see `keysOfChunk`. Empty unless they were asked for. */
      readonly keyChunks: readonly Uint8Array[];
    }
  | LeaseRefusal;

export type DowngradeEnabledResponse =
  | { readonly kind: "known"; readonly enabled: boolean }
  | { readonly kind: "failed"; readonly reason: string };

/** "X.Y.Z"; undefined while undecided. */
export interface PeerVersions {
  readonly cluster: string | undefined;
  readonly storage: string | undefined;
}

/** What a member tells the others about its space. A figure that is not known is infinity. */
export interface Capacity {
  /** How many bytes of records fit into its quota and its disk. */
  readonly bytes: number;
  /** How many more bytes of writes its disk can take. */
  readonly spareDiskBytes: number;
  /** Whether it has the compaction mode `space`. */
  readonly compactsForSpace: boolean;
}
