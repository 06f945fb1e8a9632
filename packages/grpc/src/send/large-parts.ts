import type { Timer } from "@kvorum/base";
import { portions } from "../limits.ts";
import type { ServerContext } from "../server-context.ts";

/** A stream whose handler makes large parts. */
export interface PartMaker {
  readonly queuedBytes: number;
  readonly sendWindow: number;
  readonly ended: boolean;
  readonly onDrain: (() => void) | undefined;
}

type Context = Pick<ServerContext, "clock" | "limits" | "queued">;

/** Whether the responses of all connections have used up the shared prefetch budget. */
export function isSharedBudgetSpent({ limits, queued }: Context): boolean {
  return queued.bytes >= limits.sharedQueueBytes * portions.queueShare;
}

/**
 * One connection's admission queue for response parts that can't be split, such as a large value.
 * While the shared budget is spent, a part is built only when earlier ones are nearly sent. So a
 * connection waits for its own client, never for another.
 *
 *     admits: false --> waiting --> onDrain --> invited --> admits: true --> sending
 *
 * A client may leave one stream unread while it waits for another. Such a stream's part stops
 * counting, which admits one more: the parts double until the connection is busy again.
 */
export class LargeParts {
  readonly #context: Context;
  /** Waiting streams and the size of each one's part, oldest first. */
  readonly #waiting = new Map<PartMaker, number>();
  /** Their bytes count as queued, so that the same budget is not offered twice. */
  readonly #invited = new Map<PartMaker, number>();
  #invitedBytes = 0;
  /** Each stream's queued bytes at the last check. */
  readonly #sending = new Map<PartMaker, number>();
  /** Extra budget granted for stalled streams. It lasts while any part waits. */
  #extraBytes = 0;
  #timer: Timer | undefined;

  constructor(context: Context) {
    this.#context = context;
  }

  /** Whether the stream has asked, and must ask again. */
  expects(stream: PartMaker): boolean {
    return this.#waiting.has(stream) || this.#invited.has(stream);
  }

  /** See `UnaryCall.admitsLarge`. */
  admits(stream: PartMaker, bytes: number): boolean {
    if (this.#invited.has(stream) || (this.#waiting.size === 0 && this.#hasBudget())) {
      this.remove(stream);
      this.#sending.set(stream, Number.POSITIVE_INFINITY);
      return true;
    }
    this.#waiting.set(stream, bytes);
    this.#timer ??= this.#context.clock.every(portions.stalledMs, this.#check);
    return false;
  }

  /** The queues may have shrunk. @param hasSent whether bytes went to the client */
  check(hasSent: boolean): void {
    if (hasSent) this.#forgetSent();
    for (const [stream, bytes] of this.#waiting) {
      if (!this.#hasBudget()) return;
      this.#waiting.delete(stream);
      this.#invited.set(stream, bytes);
      this.#reserve(bytes);
      stream.onDrain?.();
    }
    this.#extraBytes = 0;
    if (this.#invited.size > 0) return;
    this.#timer?.clear();
    this.#timer = undefined;
  }

  /** Releases the stream's slot; `check` passes it on. */
  remove(stream: PartMaker): void {
    this.#reserve(-(this.#invited.get(stream) ?? 0));
    this.#waiting.delete(stream);
    this.#invited.delete(stream);
    this.#sending.delete(stream);
  }

  #hasBudget(): boolean {
    if (!isSharedBudgetSpent(this.#context)) return true;
    const { limits, queued } = this.#context;
    // What responses only hold doesn't count here, since only their further parts free it.
    if (queued.bytes - queued.heldBytes > limits.unreadBytesMax) return false;
    let left = limits.ownQueueBytes + this.#extraBytes - this.#invitedBytes;
    for (const { queuedBytes } of this.#sending.keys()) {
      if (left <= 0) break;
      left -= queuedBytes;
    }
    return left > 0;
  }

  /**
   * A part counts as sent at the threshold of `onDrain`: a long response's queue is never empty.
   */
  #forgetSent(): void {
    const drainedBytes = this.#context.limits.streamHighBytes / 2;
    for (const stream of this.#sending.keys()) {
      if (stream.queuedBytes <= drainedBytes) this.#sending.delete(stream);
    }
  }

  #reserve(bytes: number): void {
    this.#invitedBytes += bytes;
    this.#context.queued.bytes += bytes;
  }

  readonly #check = (): void => {
    // A call that has failed stays open until its client takes what is queued.
    for (const stream of this.#invited.keys()) if (stream.ended) this.remove(stream);
    for (const [stream, bytesBefore] of this.#sending) {
      const isSlow = bytesBefore - stream.queuedBytes < portions.stalledBytes;
      if (isSlow && stream.sendWindow <= 0) {
        this.#sending.delete(stream);
        this.#extraBytes += stream.queuedBytes;
      } else this.#sending.set(stream, stream.queuedBytes);
    }
    this.check(false);
  };
}
