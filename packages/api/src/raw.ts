import type { MainRevision } from "@kvorum/base";

/**
 * Responses of the key-value store whose KeyValues are still the stored wire bytes of
 * `mvccpb.KeyValue`. They are spliced into the response without being decoded. The store owns the
 * bytes, and they never change.
 */

/** An encoded `mvccpb.KeyValue`. */
export type RawKeyValue = Uint8Array;

/** Records as the bytes of a repeated field. It is consumed once, by one of its two methods. */
export interface RawBatch {
  readonly count: number;
  /** Their total size in a message, including each one's one-byte tag and length. */
  readonly length: number;
  /** Writes the next `count` bytes to `into` at `at`. */
  copyNext(into: Uint8Array, at: number, count: number): void;
  /** Yields the records. Each is valid until the next is asked for. */
  records(): Iterable<RawKeyValue>;
}

/** The records of a response. Those of a long one stay in the store, and are read while it is sent. */
export interface RawList {
  readonly count: number;
  /** The total length of its batches. */
  readonly listBytes: number;
  /** The length of the first batch, if that has been read ahead and not taken; otherwise 0. */
  readonly readyBytes: number;
  /** The memory that it takes beside that batch, until it is sent. */
  readonly heldBytes: number;
  /** Takes that batch. Call it only if there is one. */
  takeReady(): RawBatch;
  /**
   * Makes compaction and the closing of the store wait for these records, for a few seconds at
   * most.
   * @returns a function that releases them; it must be called
   */
  keep(): () => void;
  /**
   * Yields the batches that have not been taken, in order.
   * @param consumer asked before each batch that has to be read; if it refuses, the batch is empty
   * @throws ApiError compacted if a record has since been removed; timeout if the store is gone
   */
  batches(consumer?: ResponseConsumer): Generator<RawBatch, void, void>;
}

/** The consumer of a long response. */
export interface ResponseConsumer {
  /** Its byte allowance: how much to read for it now, if less than usual. Above 0. */
  readonly allowanceBytes?: number | undefined;
  /** Large records stay unread for now; each is read once `admitsLarge` agrees. */
  readonly defersLarge?: boolean | undefined;
  /** Whether to read a large record now. If not, the consumer decides when the read resumes. */
  admitsLarge?(bytes: number): boolean;
}

/** The consumer of a write's response; false if nobody waits for it on this member. */
export type WriteConsumer = ResponseConsumer | false;

export interface RawRangeResponse {
  readonly kind: "range";
  /** For the header: the store's revision when the read was made. */
  readonly revision: MainRevision;
  readonly kvs: RawList;
  readonly more: boolean;
  readonly count: number;
}

export interface RawPutResponse {
  readonly kind: "put";
  readonly revision: MainRevision;
  readonly prevKv: RawKeyValue | undefined;
  /** Replaces `prevKv` if that did not fit the response's budget. */
  readonly unread?: RawList;
}

export interface RawDeleteRangeResponse {
  readonly kind: "deleteRange";
  readonly revision: MainRevision;
  readonly deleted: number;
  readonly prevKvs: readonly RawKeyValue[];
  /** What follows `prevKvs`. */
  readonly unread?: RawList;
}

export interface RawTxnResponse {
  readonly kind: "txn";
  /** For the outer header; a nested transaction's header is an empty message. */
  readonly revision: MainRevision;
  readonly succeeded: boolean;
  /**
   * Parallel to the requests of the branch taken, unless the response is cut or has no recipient.
   */
  readonly responses: readonly RawResponse[];
  /** The response is too large, lacks ranges and must not be sent. Its writes still apply. */
  readonly isCut?: true;
}

export type RawResponse =
  RawRangeResponse | RawPutResponse | RawDeleteRangeResponse | RawTxnResponse;
