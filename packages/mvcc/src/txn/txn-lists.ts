import type { etcdserverpb, RawRangeResponse } from "@kvorum/api";
import { limits } from "../limits.js";

/**
 * Bounds how much the ranges of one transaction may list. One range's memory is bounded by the keys
 * in the store, but a transaction may ask for all of them thousands of times. The first range is
 * always read.
 */
export class TxnLists {
  /** A range was left out, so the reply must not be sent. */
  isCut = false;
  #replyBytesLeft: number = limits.replyBytesMax;
  /** Memory of the ranges so far, beyond `limits.replyReadBytes`. */
  heldBytes = 0;
  readonly #heldBytesMax: number;

  constructor(heldBytesMax: number) {
    this.#heldBytesMax = heldBytesMax;
  }

  /** Whether to read this range. One that returns at most one key never causes the cut. */
  admit({ rangeEnd, countOnly }: etcdserverpb.RangeRequest): boolean {
    const isFull = this.#replyBytesLeft < 0 || this.heldBytes > this.#heldBytesMax;
    this.isCut ||= isFull && rangeEnd.length > 0 && !countOnly;
    return !this.isCut;
  }

  /** Counts a range that was admitted and read. */
  add({ keysOnly }: etcdserverpb.RangeRequest, { unread }: RawRangeResponse): void {
    if (unread === undefined) return;
    this.#replyBytesLeft -= unread.listBytes;
    this.heldBytes += keysOnly ? unread.listBytes : unread.count * limits.unreadRecordBytes;
  }
}
