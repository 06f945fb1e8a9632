import type { ReplyRoom } from "./types.js";

/** The `ReplyRoom` of a connection, which calls `look` when its queues may have shrunk. */
export class QueueRoom implements ReplyRoom {
  readonly #queues: { readonly queuedBytes: number };
  readonly #bytesMax: number;
  #waiting: (() => void)[] = [];

  constructor(queues: { readonly queuedBytes: number }, bytesMax: number) {
    this.#queues = queues;
    this.#bytesMax = bytesMax;
  }

  get isShort(): boolean {
    return this.#queues.queuedBytes > this.#bytesMax;
  }

  whenFree(callback: () => void): void {
    this.#waiting.push(callback);
  }

  look(): void {
    if (this.#waiting.length === 0 || this.isShort) return;
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const callback of waiting) callback();
  }
}
