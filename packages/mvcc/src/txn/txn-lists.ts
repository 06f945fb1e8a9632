import type {
  etcdserverpb,
  RawDeleteRangeResponse,
  RawList,
  RawPutResponse,
  RawRangeResponse,
} from "@kvorum/api";
import { limits } from "../limits.ts";

/** A response may have one unread list for each this many bytes of its budget. Source: a choice. */
const BUDGET_BYTES_OF_LIST = 2 * limits.unreadListBytes;
/** It may always have this many. Source: several times the default of --max-txn-ops. */
const LISTS_MIN = 1_024;

/**
 * Bounds how much the ranges of one transaction may list. One range's memory is bounded by the keys
 * in the store, but a transaction may ask for all of them thousands of times. The first range is
 * always read.
 */
export class TxnLists {
  /** A range was left out, so the response must not be sent. */
  isCut = false;
  #responseBytesLeft: number = limits.responseBytesMax;
  /** Memory of the ranges so far, beyond `limits.responseReadBytes`. */
  heldBytes = 0;
  readonly #heldBytesMax: number;
  #lists = 0;

  constructor(heldBytesMax: number) {
    this.#heldBytesMax = heldBytesMax;
  }

  /** Whether to read this range. For one key, only `#hold` causes the cut. */
  admit({ rangeEnd, countOnly }: etcdserverpb.RangeRequest): boolean {
    const isFull = this.#responseBytesLeft < 0 || this.heldBytes > this.#heldBytesMax;
    this.isCut ||= isFull && rangeEnd.length > 0 && !countOnly;
    return !this.isCut;
  }

  /** Counts a range that was admitted and read. */
  add({ kvs }: RawRangeResponse): void {
    if (kvs.readyBytes === kvs.listBytes) return;
    this.#responseBytesLeft -= kvs.listBytes - kvs.readyBytes;
    this.#hold(kvs);
  }

  /** Counts the old values of a put or a deletion. @returns the response, less them if it is cut */
  addWrite<Response extends RawPutResponse | RawDeleteRangeResponse>(response: Response): Response {
    if (response.unread === undefined) return response;
    this.#hold(response.unread);
    return this.isCut ? { ...response, unread: undefined } : response;
  }

  /** Even lists of one record fill the memory, if a transaction has tens of thousands. */
  #hold(unread: RawList): void {
    this.heldBytes += unread.heldBytes;
    this.#lists++;
    this.isCut ||= this.#lists > Math.max(LISTS_MIN, this.#heldBytesMax / BUDGET_BYTES_OF_LIST);
  }
}
