import type { Clock, MemberId, Timer } from "@kvorum/base";
import type { RawNode } from "@kvorum/raft";
import type { RaftTiming } from "../../../shared/timing.ts";

export interface SuccessionOptions extends RaftTiming {
  readonly node: Pick<
    RawNode,
    "id" | "leader" | "leaseTicks" | "status" | "takeOver" | "suspectLeader" | "canvass"
  >;
  readonly clock: Clock;
  /** Since when another member has been connected, on the clock's `nowMs`; undefined: it isn't. */
  readonly connectedSinceMs: (id: MemberId) => number | undefined;
  /** Schedules the Ready loop. */
  readonly wake: () => void;
}

/** Ticks between two voters' forced votes: enough for an election if a round trip takes one tick. */
const STAGGER_TICKS = 3;

/**
 * A pre-vote is repeated `perTick` times in one heartbeat interval, and the next voter begins
 * `perTurn` repeats later. Turns may be shorter than a round trip, since the core settles which of
 * two rivals goes on.
 */
const REPEATS = { perTick: 10, perTurn: 2 } as const;

/** In election time-outs: how long lost connections are ignored after a needless election. */
const BACKOFF = { min: 5, growth: 4, max: 600 } as const;

/**
 * Replaces a leader without waiting for the random time-out. The voters take turns in the order of
 * their ids, since the first may lack entries or be down.
 *
 *   the leader is removed                 a forced vote
 *   the connections to it are lost        a pre-vote, which fails while a quorum hears the leader
 *   it is silent for an election time-out the same
 *
 * Lost connections look like a crash, also where a link only flaps. A leader that is deposed that
 * way knows better, since it is alive. It backs off: for a while it takes part in no such election,
 * so the others soon lack the quorum for one. A leader that did crash starts without a back-off.
 */
export class Succession {
  readonly #options: SuccessionOptions;
  #due: { readonly removed: MemberId; ticks: number } | undefined;
  #canvassTimer: Timer | undefined;
  /** Undefined unless this member leads. */
  #electedMs: number | undefined;
  #backoff = { timeouts: 0, endMs: Number.NEGATIVE_INFINITY };

  constructor(options: SuccessionOptions) {
    this.#options = options;
  }

  /** @param voters the remaining voters */
  memberRemoved(removed: MemberId, voters: readonly MemberId[]): void {
    const { id, leader } = this.#options.node;
    if (removed !== leader || !voters.includes(id)) return;
    // A removed etcd leader keeps running for a second. With only one voter left, it assumes that
    // it is that voter, and would serve reads without asking anybody.
    if (voters.length === 1) return;
    this.#due = { removed, ticks: 1 + this.#turnAmong(voters) * STAGGER_TICKS };
  }

  /** All streams to and from `peer` have broken, and the next dial has failed. */
  peerLost(peer: MemberId): void {
    const { node, clock } = this.#options;
    if (peer === node.leader && clock.nowMs() >= this.#backoff.endMs) this.#suspect();
  }

  /** Call when the core's role or its leader has changed. */
  leaderIs(leader: MemberId): void {
    const { node, clock } = this.#options;
    const electedMs = this.#electedMs;
    this.#electedMs = leader === node.id ? clock.nowMs() : undefined;
    if (electedMs !== undefined && this.#wasCutOff(electedMs)) this.#backOff();
  }

  /** Call before each tick of the core, which might otherwise campaign out of turn. */
  tick(): void {
    const { node } = this.#options;
    if (node.leaseTicks === 1) this.#suspect();
    const due = this.#due;
    if (due === undefined || --due.ticks > 0) return;
    this.#due = undefined;
    if (node.leader === due.removed || node.leader === 0n) node.takeOver();
  }

  stop(): void {
    this.#canvassTimer?.clear();
  }

  /** How many voters come before this member. */
  #turnAmong(voters: readonly MemberId[]): number {
    const { id, leader } = this.#options.node;
    return voters.filter((voter) => voter < id && voter !== leader).length;
  }

  /** The others may suspect the leader up to a tick later, so the pre-vote is repeated that long. */
  #suspect(): void {
    const { node, clock, heartbeatIntervalMs, wake } = this.#options;
    const gapMs = heartbeatIntervalMs / REPEATS.perTick;
    const canvassAfter = (delayMs: number, repeats: number): void => {
      this.#canvassTimer = clock.after(Math.ceil(delayMs), () => {
        node.canvass();
        wake();
        if (repeats > 0) canvassAfter(gapMs, repeats - 1);
      });
    };
    node.suspectLeader();
    this.#canvassTimer?.clear();
    const turn = this.#turnAmong(node.status().confState.voters);
    canvassAfter(turn * REPEATS.perTurn * gapMs, REPEATS.perTick);
  }

  /** Whether this leader has lately lost its connections to a quorum, even if they are back. */
  #wasCutOff(electedMs: number): boolean {
    const { node, clock, electionTimeoutMs, connectedSinceMs } = this.#options;
    // A leader that is cut off steps down within two election time-outs.
    const sinceMs = Math.max(electedMs, clock.nowMs() - 2 * electionTimeoutMs);
    const { voters } = node.status().confState;
    const isKept = (id: MemberId) =>
      id === node.id || (connectedSinceMs(id) ?? Number.POSITIVE_INFINITY) <= sinceMs;
    return voters.filter(isKept).length <= voters.length / 2;
  }

  #backOff(): void {
    const { clock, electionTimeoutMs } = this.#options;
    const nowMs = clock.nowMs();
    const isRepeated = nowMs < this.#backoff.endMs + BACKOFF.max * electionTimeoutMs;
    const grown = Math.min(this.#backoff.timeouts * BACKOFF.growth, BACKOFF.max);
    const timeouts = isRepeated ? grown : BACKOFF.min;
    this.#backoff = { timeouts, endMs: nowMs + timeouts * electionTimeoutMs };
  }
}
