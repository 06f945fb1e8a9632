import { startLivenessTimer, type Timer } from "@kvorum/base";
import { crowding, portions, QUEUE_CEILING_FACTOR } from "../limits.ts";
import type { ServerContext } from "../server-context.ts";
import type { SendBufferState } from "../types.ts";
import { isSharedBudgetSpent, LargeParts, type PartMaker } from "./large-parts.ts";

interface SendBudgetHost {
  readonly sender: { readonly queuedBytes: number };
  readonly streams: { readonly size: number };
  readonly context: Pick<ServerContext, "clock" | "limits" | "queued" | "stalledReaders">;
  onStuck(): void;
}

/**
 * Implements a connection's `SendBufferState`, and monitors send queues that exceed their hard
 * limit. A single burst can exceed it, as when a large value goes to a thousand watches. That is
 * harmless as long as the client keeps reading.
 */
export class SendBudget implements SendBufferState {
  /** Bytes reserved by all streams' chunked responses; see `portions.promisedBytesMax`. */
  promisedBytes = 0;
  readonly #host: SendBudgetHost;
  readonly #waiting: (() => void)[] = [];
  #timer: Timer | undefined;
  #hasSent = false;
  /** Most connections never need one. */
  #large: LargeParts | undefined;

  constructor(host: SendBudgetHost) {
    this.#host = host;
  }

  get isShort(): boolean {
    const { sender, context } = this.#host;
    if (context.stalledReaders.check()) return true;
    return sender.queuedBytes + this.promisedBytes > context.limits.queuedResponseSoftBytesMax;
  }

  get isFull(): boolean {
    const { sender, context } = this.#host;
    if (context.stalledReaders.check()) return true;
    return sender.queuedBytes > context.limits.queuedResponseSoftBytesMax;
  }

  get isCongested(): boolean {
    const { sender, streams, context } = this.#host;
    const { sharedQueueBytes, ownQueueBytes } = context.limits;
    if (context.queued.bytes > sharedQueueBytes && sender.queuedBytes > ownQueueBytes) return true;
    const bytesMax = context.limits.queuedResponseSoftBytesMax;
    const keptFree = Math.max(
      streams.size * crowding.streamBytes,
      crowding.freeShareMin * bytesMax,
    );
    return sender.queuedBytes > Math.max(bytesMax - keptFree, crowding.shareMin * bytesMax);
  }

  get isBacklogged(): boolean {
    return this.#host.context.queued.bytes > portions.backlogBytes;
  }

  /** See `UnaryCall.allowanceBytes`. */
  get allowanceBytes(): number {
    const { limits, queued } = this.#host.context;
    const sharedBytes = limits.sharedQueueBytes * portions.queueShare - queued.bytes;
    const ownBytes = limits.ownQueueBytes - this.#host.sender.queuedBytes;
    return Math.max(limits.allowanceBytesMin, ownBytes, sharedBytes * portions.freeShare);
  }

  /** See `UnaryCall.defersLarge`. */
  defersLarge(stream: PartMaker): boolean {
    return isSharedBudgetSpent(this.#host.context) || this.#large?.expects(stream) === true;
  }

  /** See `UnaryCall.admitsLarge`. */
  admitsLarge(stream: PartMaker, bytes: number): boolean {
    this.#large ??= new LargeParts(this.#host.context);
    return this.#large.admits(stream, bytes);
  }

  /** The stream is closed, and its queue dropped. */
  onClosed(stream: PartMaker): void {
    this.#large?.remove(stream);
    this.check(0);
  }

  whenFree(callback: () => void): void {
    this.#waiting.push(callback);
  }

  /** The queues may have shrunk. @param sentBytes queued bytes that went to the client */
  check(sentBytes: number): void {
    if (sentBytes > 0) this.#hasSent = true;
    this.#large?.check(sentBytes > 0);
    if ((this.#waiting.length === 0 && this.#timer === undefined) || this.isShort) return;
    this.#timer?.clear();
    this.#timer = undefined;
    for (const callback of this.#waiting.splice(0)) callback();
  }

  /** Called when the queues have grown beyond the hard limit. */
  onOverflow(): void {
    const { sender, context } = this.#host;
    if (sender.queuedBytes > QUEUE_CEILING_FACTOR * context.limits.queuedResponseHardBytesMax) {
      this.#host.onStuck();
    } else if (this.#timer === undefined) {
      this.#hasSent = false;
      this.#timer = startLivenessTimer(context.clock, context.limits.stuckReaderMs, this.#check);
    }
  }

  readonly #check = (): void => {
    const { sender, context } = this.#host;
    this.#timer = undefined;
    if (sender.queuedBytes <= context.limits.queuedResponseHardBytesMax) return;
    if (this.#hasSent) this.onOverflow();
    else this.#host.onStuck();
  };
}
