import type { LogIndex, MemberId, Prng, Term } from "@kvorum/base";
import type {
  ConfChange,
  ConfChangeV2,
  ConfState,
  Entry,
  HardState,
  Message,
  ReadState,
  Snapshot,
  SoftState,
} from "./types.ts";

/**
 * One batch of work for the host. Accepting it (`ready()`) moves the core on: the next `ready()`
 * holds only what is new, so the host may encode batch n+1 while batch n is being synced.
 *
 * The host must, for every Ready in order:
 *   1. save `snapshot`, then `entries`, then `hardState`; sync when `mustSync`
 *   2. send `messages` at any time (a leader's MsgApp may travel while its own sync runs)
 *   3. once this and every earlier Ready is durable: send `messagesAfterSync`, call `saved(ready)`
 *   4. apply `committedEntries` in order, then call `applied(index)`
 *   5. make a saved `snapshot` the application's state, then call `installed(snapshot)`
 */
export interface Ready {
  readonly softState: SoftState | undefined;
  /** Undefined when unchanged since the last Ready. */
  readonly hardState: HardState | undefined;
  /** To append to the log on disk; an entry replaces all at and after its index. */
  readonly entries: readonly Entry[];
  /** Replaces log and state before `entries`. */
  readonly snapshot: Snapshot | undefined;
  readonly messages: readonly Message[];
  /** Votes, vote requests and acknowledgements of `entries`: sent only once all is durable. */
  readonly messagesAfterSync: readonly Message[];
  /**
   * Committed, and durable on this member. Never delivered twice. Entries that follow a `snapshot`
   * are delivered only after `installed`.
   */
  readonly committedEntries: readonly Entry[];
  readonly readStates: readonly ReadState[];
  /** `entries` is not empty, there is a `snapshot`, or term or vote changed. */
  readonly mustSync: boolean;
}

export interface RawNodeOptions {
  readonly id: MemberId;
  /** A follower campaigns after a random silence of between one and two times this many ticks. */
  readonly electionTicks: number;
  readonly heartbeatTicks: number;
  readonly preVote: boolean;
  readonly checkQuorum: boolean;
  /** Limit on the encoded bytes of one MsgApp's entries; at least one entry is sent. */
  readonly messageBytesMax: number;
  /** Unacknowledged MsgApps to one follower. */
  readonly inflightMessagesMax: number;
  /** The same in bytes; 0 is no bound. */
  readonly inflightBytesMax: number;
  /** Bytes added per entry for `inflightBytesMax` and `Backlog.applyingBytesMax`. Default: 0. */
  readonly entryOverheadBytes?: number;
  /** Bytes of uncommitted entry data above which a leader drops proposals; 0 is no bound. */
  readonly uncommittedBytesMax: number;
  /** Limit on the bytes of committed entries in one Ready; at least one entry is delivered. */
  readonly committedBytesMax: number;
  /** A follower's proposals and reads are dropped rather than forwarded to the leader. */
  readonly disableForwarding: boolean;
  readonly prng: Prng;

  /** What the disk holds, in log order. A new node has the zero hard state and nothing else. */
  readonly hardState: HardState;
  readonly confState: ConfState;
  /** The log begins after this position; {index: 0, term: 0} for a whole log. */
  readonly compacted: { readonly index: LogIndex; readonly term: Term };
  /** Entries after `compacted`, without gap. */
  readonly entries: readonly Entry[];
  /**
   * Normal entries up to this index are only on disk, and are passed without their data. They must
   * all be applied or, with a `backlog`, committed.
   */
  readonly unloadedTo?: LogIndex | undefined;
  /** Entries up to here are applied and not delivered again; at least compacted.index. */
  readonly applied: LogIndex;
  /**
   * Returns a snapshot at or above the compacted index, for a follower that fell behind. Returns
   * undefined if none is ready; the core asks again after that follower's next response.
   */
  readonly snapshot: () => Snapshot | undefined;
  /**
   * Reads back entries that `unload` dropped from memory, starting at `low`: at least one, up to
   * `messageBytesMax` in total, with the terms that `termAt` reports. Returns undefined if they are
   * not read yet; the host then calls `loaded` later.
   */
  readonly unloaded?: (low: LogIndex) => readonly Entry[] | undefined;
  /** Without it all committed entries are delivered at once, and stay in memory until applied. */
  readonly backlog?: Backlog | undefined;
  /** Trace of role changes, elections and rejected steps, in etcd's wording. */
  readonly log?: (level: "debug" | "info" | "warn" | "error", message: string) => void;
}

/** How committed entries wait for an application that is slower than the log. */
export interface Backlog {
  /** Delivery pauses while more than this many bytes are delivered but not applied. */
  readonly applyingBytesMax: number;
  /**
   * Returns one or more unloaded entries, starting at `low`. Returns undefined if they are not read
   * yet; the host then asks for a Ready once they are.
   */
  readonly read: (low: LogIndex) => readonly Entry[] | undefined;
}

export type ProposalResult =
  | { readonly ok: true }
  | {
      readonly ok: false;
      /**
       * In order: no leader is known, or forwarding is off; a leader transfer is in progress; this
       * member was removed; too much is uncommitted; this leader has unapplied entries that may
       * include a conf change; too many reads are waiting for a quorum.
       */
      readonly reason:
        | "no-leader"
        | "transferring"
        | "removed"
        | "uncommitted-limit"
        | "unapplied-conf-change"
        | "too-many-reads";
    };

export type FollowerState = "probe" | "replicate" | "snapshot";

/** What a leader knows of one member. */
export interface Progress {
  readonly match: LogIndex;
  readonly next: LogIndex;
  readonly state: FollowerState;
  readonly isLearner: boolean;
  readonly recentActive: boolean;
  readonly paused: boolean;
  readonly pendingSnapshot: LogIndex;
}

export interface RaftStatus {
  readonly id: MemberId;
  readonly hardState: HardState;
  readonly softState: SoftState;
  readonly applied: LogIndex;
  readonly lastIndex: LogIndex;
  readonly firstIndex: LogIndex;
  readonly leadTransferee: MemberId;
  readonly confState: ConfState;
  /** Empty unless leader. */
  readonly progress: ReadonlyMap<MemberId, Progress>;
}

/**
 * The consensus core: no clock, disk, network or promise. The host calls these methods and handles
 * each `Ready`. Not reentrant; single-threaded.
 */
export interface RawNode {
  /** One heartbeat interval has passed. */
  tick(): void;
  /** Campaigns now, without waiting for the election time-out. */
  campaign(): void;
  /** Campaigns as in a leader transfer: the others vote even if they recently heard the leader. */
  takeOver(): void;
  /**
   * A follower doubts that its leader is alive, until it hears from it. Meanwhile it grants the
   * pre-votes of others that `canvass`. Does nothing without the option `preVote`.
   */
  suspectLeader(): void;
  /**
   * A follower that suspects its leader asks for pre-votes, and campaigns once a quorum grants them.
   * Until then `leader` and its role stay as they are. It may be called repeatedly, and does nothing
   * once this member has granted a pre-vote.
   */
  canvass(): void;
  /** A message of another member (also a forwarded proposal or read). */
  step(message: Message): void;
  /**
   * Appends one entry for each of `data`, in order, or forwards them to the leader: all or none.
   * "ok" means accepted, not committed; a forwarded proposal may still be lost. The proposals enter
   * the log in the current term or not at all.
   */
  propose(data: readonly Uint8Array[]): ProposalResult;
  /**
   * At most one conf change may be unapplied. A leader refuses a second change if it is proposed
   * locally, and replaces it with an empty entry if it was forwarded.
   */
  proposeConfChange(change: ConfChange | ConfChangeV2): ProposalResult;
  /**
   * Asks for a quorum-confirmed read index; returned in `Ready.readStates` with the same context.
   * Many requests between two Readys cost one round of heartbeats at most. A change of leader drops
   * them silently, so the host asks again after a while.
   * @param context must be unique, or a late response to an earlier read would pass for this one's
   */
  readIndex(context: Uint8Array): ProposalResult;
  /**
   * Whether `readIndex` would return `committedIndex` as it is now and without asking
   * anybody: this member leads, has committed an entry of its term, and is the only voter.
   */
  readonly confirmsReadsAlone: boolean;
  /**
   * The index up to which all other members, learners included, are known to match this log. The
   * leader needs no older entry unless a member joins. It is the last index in a one-member
   * cluster, and 0 if this member is not the leader.
   */
  readonly matchedByAll: LogIndex;
  /** The index of a leader's snapshot that has replaced the log but is not installed yet. */
  readonly pendingSnapshotIndex: LogIndex | undefined;
  transferLeader(to: MemberId): void;
  /** The last message to `id` could not be sent. */
  reportUnreachable(id: MemberId): void;
  /** The snapshot sent to `id` arrived, or did not. */
  reportSnapshot(id: MemberId, arrived: boolean): void;

  hasReady(): boolean;
  ready(): Ready;
  /** All that `ready` asked to save is durable. Called once for each Ready, in order. */
  saved(ready: Ready): void;
  /**
   * Reports that the application has installed a saved snapshot: entries delivered earlier are
   * void, and the snapshot's configuration takes effect. Until then this member accepts entries and
   * can vote, but doesn't campaign. Call it in order; a snapshot may be skipped if a newer one
   * follows.
   */
  installed(snapshot: Snapshot): void;
  /** Entries up to `index` have been applied. An installed snapshot counts as applied already. */
  applied(index: LogIndex): void;

  /**
   * Takes effect at once; call it when applying a conf change entry, before `applied`. A change
   * with nodeId 0 changes nothing. Returns the new configuration, for the snapshot and the store.
   */
  applyConfChange(change: ConfChange | ConfChangeV2): ConfState;
  /** Drops entries up to `index` from memory; followers that need them get a snapshot. */
  compact(index: LogIndex): void;
  /**
   * Drops the oldest applied entries from memory once the entries in memory hold more than
   * `bytesMax` of data. Followers that need them get them from disk, through the `unloaded` option.
   * While the application is behind, unapplied committed entries are dropped too, and are read back
   * through `backlog`.
   * @param last entries above this index stay in memory
   */
  unload(bytesMax: number, last?: LogIndex): void;
  /** The entries that are only on disk and must be kept there; undefined if there are none. */
  readonly unloaded: { readonly first: LogIndex; readonly last: LogIndex } | undefined;
  /** Reports that the `unloaded` option can now return entries that it could not before. */
  loaded(): void;
  /** The term of the entry at `index`; undefined when compacted or not there yet. */
  termAt(index: LogIndex): Term | undefined;

  readonly id: MemberId;
  readonly term: Term;
  readonly leader: MemberId;
  readonly isLeader: boolean;
  /** Ticks until this follower's leader has been silent for `electionTicks`; otherwise 0. */
  readonly leaseTicks: number;
  /** This leader is transferring leadership and refuses proposals. */
  readonly isTransferring: boolean;
  readonly committedIndex: LogIndex;
  readonly appliedIndex: LogIndex;
  readonly lastIndex: LogIndex;
  readonly isLearner: boolean;
  /** Whether this member leads, and `id` is not known to have reached the start of this log. */
  mayNeedSnapshot(id: MemberId): boolean;
  /** Allocates: for status reports, not for the hot path. */
  status(): RaftStatus;
}
