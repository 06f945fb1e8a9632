import { type ApiError, apiError } from "@kvorum/api";
import { bigintToBytes, type Clock, type LogIndex, type Timer } from "@kvorum/base";
import type { RawNode, ReadState } from "@kvorum/raft";
import type { ProposalIds } from "./proposals/proposal-ids.ts";

/** A read that waits until this member has applied all that was committed when it began. */
export interface ReadOwner {
  /** The member's own periodic read. No client waits for it, so the metrics leave it out. */
  readonly isProbe?: boolean;
  ready(): void;
  failed(error: ApiError): void;
}

interface Round {
  /**
   * A new context for each attempt. If a context is reused, an etcd 3.6 leader takes a late echo of
   * it as confirming the later request, and all reads before that request.
   */
  readonly contexts: string[];
  readonly readers: ReadOwner[];
  readonly startMs: number;
  sentMs: number;
  /** Undefined until a quorum confirmed it. */
  index: LogIndex | undefined;
}

/** A round without a response is retried after this time. Source: etcd readIndexRetryTime. */
const RETRY_MS = 500;

/** Confirmed reads are served for `ms` in one turn, and the clock is read after so many. */
const SLICE = { ms: 20, readsPerCheck: 32 } as const;

/**
 * Overlapping rounds start `perTrip` times per round trip, but at least `gapMsMin` apart. Each
 * slower response widens the gap by at most the factor `growth`. Source: members on loopback make
 * as many rounds without overlapping.
 */
const OVERLAP = { perTrip: 8, gapMsMin: 0.5, growth: 1.1, roundsMax: 12 } as const;

/**
 * Linearizable reads: one confirmation round serves every read that queued before it began. A read
 * is served once `appliedIndex` reaches the confirmed index.
 *
 * While responses are slow, rounds overlap, since a read that waits for the round in flight takes
 * up to two round trips. A response confirms its own round and all earlier ones, whose reads had
 * begun when it was sent; never a later one. So only the newest round is retried.
 *
 * A sole voter needs no round while it leads and has applied all that is committed. No other member
 * can be elected without its vote, so it alone accepts writes; and it responds to a write only once
 * that is applied.
 */
export class ReadIndexQueue {
  readonly #node: RawNode;
  readonly #clock: Clock;
  readonly #ids: ProposalIds;
  readonly #timeoutMs: number;
  readonly #wake: () => void;
  #waiting: ReadOwner[] = [];
  /** In flight, oldest first. */
  readonly #rounds: Round[] = [];
  #gapMs: number = OVERLAP.gapMsMin;
  #gapTimer: Timer | undefined;
  #confirmed: Round[] = [];
  /** Set while confirmed reads wait for the next turn: the index that has been applied. */
  #resumeIndex: LogIndex | undefined;
  #stopped = false;
  /** Rounds that timed out, for the metrics. */
  failedRounds = 0;
  /** Rounds that had to be retried, for the metrics. */
  slowRounds = 0;

  constructor(options: {
    readonly node: RawNode;
    readonly clock: Clock;
    readonly ids: ProposalIds;
    readonly timeoutMs: number;
    readonly wake: () => void;
  }) {
    this.#node = options.node;
    this.#clock = options.clock;
    this.#ids = options.ids;
    this.#timeoutMs = options.timeoutMs;
    this.#wake = options.wake;
  }

  /** Calls `owner.ready` when the read may be served: at once, or in a later turn. */
  wait(owner: ReadOwner): void {
    if (this.#stopped) {
      owner.failed(apiError("stopped"));
      return;
    }
    const node = this.#node;
    if (node.confirmsReadsAlone && node.appliedIndex >= node.committedIndex) {
      owner.ready();
      return;
    }
    this.#waiting.push(owner);
    this.#wake();
  }

  /** As `wait`, for the member's own work. @throws ApiError why the read has failed */
  catchUp(): Promise<void> {
    return new Promise((resolve, reject) => this.wait({ ready: resolve, failed: reject }));
  }

  /** Starts a round for the reads that wait; called by the Ready loop once a turn. */
  flush(): void {
    if (this.#waiting.length === 0 || this.#rounds.length === OVERLAP.roundsMax) return;
    const nowMs = this.#clock.nowMs();
    const newest = this.#rounds.at(-1);
    const leftMs = newest === undefined ? 0 : newest.startMs + this.#gapMs - nowMs;
    if (leftMs > 0) {
      this.#wakeAfter(leftMs);
      return;
    }
    const readers = this.#waiting;
    const round = { contexts: [], readers, startMs: nowMs, sentMs: nowMs, index: undefined };
    this.#rounds.push(round);
    this.#waiting = [];
    this.#ask(round);
  }

  /** Takes the read states of a Ready. Ignores those of expired or already confirmed rounds. */
  confirm(readStates: readonly ReadState[]): void {
    for (const state of readStates) {
      const context = Buffer.from(state.context).latin1Slice(0, state.context.length);
      const at = this.#rounds.findIndex(({ contexts }) => contexts.includes(context));
      if (at === -1) continue;
      const gapMs = (this.#clock.nowMs() - this.#rounds[at]!.startMs) / OVERLAP.perTrip;
      this.#gapMs = Math.max(OVERLAP.gapMsMin, Math.min(gapMs, this.#gapMs * OVERLAP.growth));
      for (const round of this.#rounds.splice(0, at + 1)) {
        round.index = state.index;
        this.#confirmed.push(round);
      }
    }
    if (readStates.length > 0 && this.#waiting.length > 0) this.#wake();
  }

  /** Serves every confirmed read that `appliedIndex` has reached, in time slices. */
  applied(appliedIndex: LogIndex): void {
    if (this.#resumeIndex !== undefined) {
      this.#resumeIndex = appliedIndex;
      return;
    }
    let endMs: number | undefined;
    for (let served = 0; this.#confirmed.length > 0;) {
      const round = this.#confirmed[0]!;
      if (round.index! > appliedIndex) return;
      this.#confirmed.shift();
      endMs ??= this.#clock.nowMs() + SLICE.ms;
      for (let i = 0; i < round.readers.length; i++) {
        if (++served % SLICE.readsPerCheck === 0 && this.#clock.nowMs() >= endMs) {
          this.#confirmed.unshift({ ...round, readers: round.readers.slice(i) });
          this.#resumeIndex = appliedIndex;
          this.#clock.soon(this.#resume);
          return;
        }
        round.readers[i]!.ready();
      }
    }
  }

  readonly #resume = (): void => {
    const appliedIndex = this.#resumeIndex!;
    this.#resumeIndex = undefined;
    this.applied(appliedIndex);
  };

  /** Retries a round without a response, and fails the rounds that have timed out. */
  expire(): void {
    const nowMs = this.#clock.nowMs();
    while (this.#rounds.length > 0 && nowMs - this.#rounds[0]!.startMs >= this.#timeoutMs) {
      if (hasClient(this.#rounds[0]!)) this.failedRounds++;
      for (const reader of this.#rounds.shift()!.readers) reader.failed(apiError("timeout"));
      if (this.#waiting.length > 0) this.#wake();
    }
    if (this.#rounds.length > 0 && nowMs - this.#rounds[0]!.sentMs >= RETRY_MS) {
      const waited = this.#rounds.filter(hasClient);
      if (waited.some(({ startMs }) => nowMs - startMs >= RETRY_MS)) this.slowRounds++;
      // Without a leader, the core logs each attempt.
      if (waited.length > 0 || this.#node.leader !== 0n) this.#askAgain();
    }
    while (this.#confirmed.length > 0 && nowMs - this.#confirmed[0]!.startMs >= this.#timeoutMs) {
      for (const reader of this.#confirmed.shift()!.readers) reader.failed(apiError("timeout"));
    }
  }

  /** Retries the rounds in flight, which were sent to a former leader or to nobody. */
  leaderChanged(): void {
    if (this.#rounds.length > 0) this.#askAgain();
  }

  stop(): void {
    this.#stopped = true;
    this.#gapTimer?.clear();
    const rounds = [...this.#rounds.splice(0), ...this.#confirmed];
    const readers = [...rounds.flatMap((round) => round.readers), ...this.#waiting];
    this.#confirmed = [];
    this.#waiting = [];
    for (const reader of readers) reader.failed(apiError("stopped"));
  }

  #wakeAfter(delayMs: number): void {
    this.#gapTimer ??= this.#clock.after(Math.ceil(delayMs), () => {
      this.#gapTimer = undefined;
      if (this.#waiting.length > 0) this.#wake();
    });
  }

  #askAgain(): void {
    for (const round of this.#rounds) round.sentMs = this.#clock.nowMs();
    this.#ask(this.#rounds.at(-1)!);
    this.#wake();
  }

  #ask(round: Round): void {
    const context = bigintToBytes(this.#ids.next());
    round.contexts.push(context.latin1Slice(0, 8));
    this.#node.readIndex(context);
  }
}

function hasClient({ readers }: Round): boolean {
  return readers.some(({ isProbe }) => isProbe !== true);
}
