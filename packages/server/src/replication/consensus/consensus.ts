import type { Clock, LogIndex, MemberId, Timer } from "@kvorum/base";
import type { Entry, Message, RawNode, SoftState } from "@kvorum/raft";
import { serverLimits } from "../../shared/limits.ts";
import { requestTimeoutMsOf } from "../../shared/timing.ts";
import { AppliedReports } from "./leadership/applied-reports.ts";
import { FirstElection } from "./leadership/first-election.ts";
import { HeartbeatWatch } from "./leadership/heartbeat-watch.ts";
import { Succession } from "./leadership/succession.ts";
import { EarlyAppends } from "./log/early-appends.ts";
import { findLostEntries } from "./log/lost-entries.ts";
import { HeldProposals } from "./proposals/held-proposals.ts";
import type { ProposalIds } from "./proposals/proposal-ids.ts";
import { Proposer } from "./proposals/proposer.ts";
import { TimeoutCause } from "./proposals/timeout-cause.ts";
import { ReadIndexQueue } from "./read-index.ts";
import { type LogWriter, ReadyLoop, type SnapshotSink } from "./ready-loop.ts";

export interface ConsensusOptions {
  readonly node: RawNode;
  readonly log: LogWriter;
  readonly clock: Clock;
  readonly ids: ProposalIds;
  readonly heartbeatIntervalMs: number;
  readonly electionTimeoutMs: number;
  readonly initialElectionTickAdvance?: boolean | undefined;
  readonly preVote?: boolean;
  readonly requestBytesMax: number;
  /** Limits the queued proposals and, separately, a leader's entries that arrived out of order. */
  readonly queuedBytesMax?: number | undefined;
  readonly apply: (entries: readonly Entry[]) => void;
  readonly onLogging?: (entries: readonly Entry[]) => void;
  readonly send: (messages: readonly Message[]) => void;
  readonly snapshots: SnapshotSink;
  /** See `Peers.isSnapshotAhead`. */
  readonly isSnapshotAhead: (id: MemberId) => boolean;
  readonly onSoftState: (state: SoftState) => void;
  readonly onFault: (error: unknown) => void;
  /** This member leads and sent a heartbeat later than it should, by this much. */
  readonly onLateHeartbeat: (to: MemberId, exceededMs: number) => void;
  /** Reports how late each tick ran, which is the delay of the event loop. */
  readonly onTick?: (lateMs: number) => void;
  /** Since when another member has been connected, on the clock's `nowMs`; undefined: it isn't. */
  readonly connectedSinceMs: (id: MemberId) => number | undefined;
  /** All members, this one included. */
  readonly members: () => readonly MemberId[];
}

/** The Raft core and what drives it: ticks, proposals, reads and the Ready loop. */
export class Consensus {
  readonly node: RawNode;
  readonly proposer: Proposer;
  readonly reads: ReadIndexQueue;
  readonly reports: AppliedReports;
  readonly succession: Succession;
  /** How long a proposal, a read or a forwarded request may take. */
  readonly requestTimeoutMs: number;
  readonly #arriving: EarlyAppends;
  readonly #first: FirstElection;
  readonly #held: HeldProposals;
  readonly #heartbeats: HeartbeatWatch;
  readonly #loop: ReadyLoop;
  readonly #timers: Timer[] = [];
  readonly #options: ConsensusOptions;
  /** Whether this member was the only voter the last time it had no leader. */
  #wasAlone = false;
  #hasLostEntries = false;

  constructor(options: ConsensusOptions) {
    this.#options = options;
    const { node, clock, ids } = options;
    this.node = node;
    const { queuedBytesMax = serverLimits.proposalsQueuedBytesMax } = options;
    this.#arriving = new EarlyAppends(node, queuedBytesMax);
    this.#held = heldProposalsOf(options, queuedBytesMax);
    this.reports = new AppliedReports(node, clock);
    const requestTimeoutMs = requestTimeoutMsOf(options);
    this.requestTimeoutMs = requestTimeoutMs;
    const wake = () => this.#loop.wake();
    this.succession = new Succession({ ...options, wake });
    const { electionTimeoutMs, connectedSinceMs, members } = options;
    this.#first = new FirstElection({ ...options, wake });
    const cause = new TimeoutCause({ node, clock, electionTimeoutMs, connectedSinceMs, members });
    this.proposer = new Proposer({
      node,
      ids,
      clock,
      requestTimeoutMs,
      wake,
      requestBytesMax: options.requestBytesMax,
      queuedBytesMax,
      timeoutCause: (startMs) => cause.of(startMs),
    });
    this.#heartbeats = new HeartbeatWatch({ ...options, onLate: options.onLateHeartbeat });
    this.reads = new ReadIndexQueue({ node, clock, ids, timeoutMs: requestTimeoutMs, wake });
    this.#loop = new ReadyLoop({
      node,
      clock,
      proposer: this.proposer,
      reads: this.reads,
      log: options.log,
      apply: options.apply,
      onLogging: options.onLogging,
      send: (messages) => {
        this.#heartbeats.sending(messages);
        options.send(this.reports.sending(messages));
      },
      snapshots: {
        save: (snapshot) => {
          this.proposer.snapshotCame();
          return options.snapshots.save(snapshot);
        },
        install: (snapshot, stop) => options.snapshots.install(snapshot, stop),
      },
      onSoftState: (state) => {
        cause.leaderIs(state.leader);
        this.succession.leaderIs(state.leader);
        if (state.role === "leader") this.#heartbeats.reset();
        this.reports.reset();
        options.onSoftState(state);
      },
      onFault: options.onFault,
    });
  }

  /** Heartbeats that left late, for the metrics. */
  get lateHeartbeats(): number {
    return this.#heartbeats.late;
  }

  /** Starts the timers and processes the entries found in the WAL. */
  start(): void {
    const { clock, heartbeatIntervalMs, initialElectionTickAdvance } = this.#options;
    if (initialElectionTickAdvance) this.#first.start();
    let lastTickMs = clock.nowMs();
    this.#timers.push(
      clock.every(heartbeatIntervalMs, () => {
        const nowMs = clock.nowMs();
        this.#options.onTick?.(Math.max(0, nowMs - lastTickMs - heartbeatIntervalMs));
        lastTickMs = nowMs;
        this.succession.tick();
        this.node.tick();
        this.#first.tick();
        this.#arriving.tick();
        this.#held.tick();
        this.#loop.wake();
      }),
      clock.every(serverLimits.timeoutCheckMs, () => {
        this.proposer.expire();
        this.reads.expire();
      }),
    );
    this.#loop.wake();
  }

  /** Handles a message from another member. */
  step(message: Message): void {
    // A member that has forgotten entries must not vote while its host stops it.
    if (this.#hasLostEntries) return;
    const lost = findLostEntries(this.node, message);
    if (lost !== undefined) {
      this.#hasLostEntries = true;
      this.#options.onFault(lost);
      return;
    }
    if (this.#held.holds(message)) return;
    this.reports.heard(message);
    this.#arriving.step(message);
    this.#held.release();
    this.#loop.wake();
  }

  /** Sets how many bytes of unapplied entries this member takes as a follower. Call it often. */
  renewAppendBudget(bytesMax: number): void {
    if (this.#hasLostEntries) return;
    if (this.#arriving.renewBudget(bytesMax)) this.#loop.wake();
  }

  /** Call after changing the core: schedules the Ready loop for the next turn. */
  wake(): void {
    this.#loop.wake();
  }

  /** Entries up to `index` are applied: reads that waited for them are served. */
  applied(index: LogIndex): void {
    this.node.applied(index);
    this.reads.applied(index);
    // Applying may unblock queued proposals or more entries, but usually there is nothing to do.
    if (this.proposer.hasQueuedRequests || this.node.hasReady()) this.#loop.wake();
  }

  /** A member that is its cluster's only voter needs no election time-out to lead. */
  campaignIfAlone(): void {
    const { node } = this;
    if (node.leader !== 0n) return;
    const { confState, softState } = node.status();
    const { voters, votersOutgoing } = confState;
    // Its own vote may still be syncing to the WAL, and a new election would need another sync.
    const isCampaigning = this.#wasAlone && softState.role !== "follower";
    this.#wasAlone = voters.length === 1 && votersOutgoing.length === 0 && voters[0] === node.id;
    if (!this.#wasAlone || isCampaigning) return;
    node.campaign();
    this.#loop.wake();
  }

  /** Fails all waiting and future proposals and reads with "server stopped". */
  refuse(): void {
    this.proposer.stop();
    this.reads.stop();
  }

  /** Calls `refuse`, and resolves when no WAL write is in flight. */
  async stop(): Promise<void> {
    for (const timer of this.#timers) timer.clear();
    this.succession.stop();
    this.#first.stop();
    this.refuse();
    await this.#loop.stop();
  }
}

function heldProposalsOf(options: ConsensusOptions, queuedBytesMax: number): HeldProposals {
  const { node, isSnapshotAhead, electionTimeoutMs, heartbeatIntervalMs } = options;
  return new HeldProposals({
    node,
    isSnapshotAhead,
    bytesMax: queuedBytesMax * serverLimits.proposalsKeptShare,
    ticksMax: (serverLimits.proposalsHeldTimeouts * electionTimeoutMs) / heartbeatIntervalMs,
  });
}
