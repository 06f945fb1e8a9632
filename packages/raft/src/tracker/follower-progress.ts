import { type LogIndex, type MemberId, violated } from "@kvorum/base";
import { raftLimits } from "../limits.ts";
import { payloadBytes } from "../messages.ts";
import type { FollowerState } from "../raw-node.ts";
import type { Entry } from "../types.ts";
import { Inflights } from "./inflights.ts";

/**
 * What the leader knows of one member, and how it sends to it.
 *
 * ```
 *            accepted                       log compacted
 *   probe ------------> replicate      any ---------------> snapshot
 *     ^  <------------                                         |
 *     |   rejected, unreachable                                |
 *     +---------------- reported, or caught up ----------------+
 * ```
 *
 * probe: one MsgApp at a time, then silence until a response. replicate: `next` runs ahead of the
 * responses, bounded by the messages in flight. snapshot: nothing is sent.
 * Invariant: match < next. Counterpart of etcd's tracker.Progress.
 */
export class FollowerProgress {
  readonly id: MemberId;
  match: LogIndex = 0;
  next: LogIndex;
  state: FollowerState = "probe";
  isLearner = false;
  recentActive = false;
  pendingSnapshot: LogIndex = 0;
  /** The highest commit index sent so far, to skip messages that could not raise the member's. */
  sentCommit: LogIndex = 0;
  /** A MsgApp is due even if it carries nothing new. */
  sendWanted = false;
  /** Allows one repeated MsgApp per tick, because heartbeats for reads come far more often. */
  mayRetry = true;
  /** Position of the newest read request confirmed by this member. */
  readAcknowledged = 0;
  readonly inflights: Inflights;
  readonly #entryOverheadBytes: number;
  #flowPaused = false;
  /** The first index of the entries that a large probe has carried; 0 before there was one. */
  #probedAt: LogIndex = 0;

  constructor(id: MemberId, options: InflightBounds & { readonly next: LogIndex }) {
    this.id = id;
    this.next = options.next;
    this.#entryOverheadBytes = options.entryOverheadBytes;
    this.inflights = new Inflights({
      messagesMax: options.inflightMessagesMax,
      bytesMax: options.inflightBytesMax,
    });
  }

  get paused(): boolean {
    return this.state === "snapshot" || this.#flowPaused;
  }

  /**
   * Whether the next MsgApp may carry entries. An empty one tests whether those in flight were lost;
   * copies of them would fill a slow link.
   */
  get takesEntries(): boolean {
    return this.state === "probe" ? this.#probedAt !== this.next : !this.inflights.full;
  }

  /** Starts anew, for a new term. */
  reset(lastIndex: LogIndex): void {
    this.#enter("probe");
    this.match = 0;
    this.next = lastIndex + 1;
    this.sentCommit = 0;
    this.recentActive = false;
    this.sendWanted = false;
    this.mayRetry = true;
    this.readAcknowledged = 0;
  }

  becomeProbe(): void {
    // If a snapshot was sent and has arrived, the follower's log continues from it.
    const begin = this.state === "snapshot" ? this.pendingSnapshot : 0;
    this.#enter("probe");
    this.next = Math.max(this.match, begin) + 1;
    this.#lowerSentCommit();
  }

  becomeReplicate(): void {
    this.#enter("replicate");
    this.next = this.match + 1;
  }

  becomeSnapshot(index: LogIndex): void {
    this.#enter("snapshot");
    this.pendingSnapshot = index;
    this.next = index + 1;
    this.sentCommit = index;
  }

  /** A MsgApp with `entries` from `next` on has been sent. */
  sent(entries: readonly Entry[], commit: LogIndex): void {
    if (this.state === "snapshot") violated(`MsgApp to ${this.id} during its snapshot`);
    if (this.state === "probe") {
      this.#flowPaused = true;
      if (payloadBytes(entries) > raftLimits.repeatedProbeBytesMax) this.#probedAt = this.next;
    } else {
      if (entries.length > 0) {
        this.next += entries.length;
        const bytes = this.inflights.countsBytes ? payloadBytes(entries) : 0;
        this.inflights.add(this.next - 1, bytes + entries.length * this.#entryOverheadBytes);
      }
      this.#flowPaused = this.inflights.full;
    }
    if (commit > this.sentCommit) this.sentCommit = commit;
  }

  /** Whether telling `commit` now could raise the member's commit index. */
  canBumpCommit(commit: LogIndex): boolean {
    return commit > this.sentCommit && this.sentCommit < this.next - 1;
  }

  /** The member holds the log up to `index`. @returns false for an outdated response. */
  acknowledge(index: LogIndex): boolean {
    if (index <= this.match) return false;
    this.match = index;
    if (this.next <= index) this.next = index + 1;
    this.#flowPaused = false;
    return true;
  }

  /**
   * The member refused a MsgApp after position `rejected` and its log may match up to `hint`.
   * @returns false for an outdated response: the network repeats and reorders.
   */
  refuse({ rejected, hint }: { readonly rejected: LogIndex; readonly hint: LogIndex }): boolean {
    if (this.state === "replicate") {
      if (rejected <= this.match) return false;
      this.next = this.match + 1;
      this.#lowerSentCommit();
      return true;
    }
    if (this.next - 1 !== rejected) return false;
    this.next = Math.max(Math.min(rejected, hint + 1), this.match + 1);
    this.#lowerSentCommit();
    this.#flowPaused = false;
    return true;
  }

  pause(): void {
    this.#flowPaused = true;
  }

  resume(): void {
    this.#flowPaused = false;
  }

  #enter(state: FollowerState): void {
    this.state = state;
    this.#flowPaused = false;
    this.#probedAt = 0;
    this.pendingSnapshot = 0;
    this.inflights.clear();
  }

  /** What was sent beyond `next` has probably not arrived. */
  #lowerSentCommit(): void {
    this.sentCommit = Math.min(this.sentCommit, this.next - 1);
  }
}

/** As in `RawNodeOptions`. */
export interface InflightBounds {
  readonly inflightMessagesMax: number;
  readonly inflightBytesMax: number;
  readonly entryOverheadBytes: number;
}
