import type { MainRevision } from "@kvorum/base";

/**
 * Replies of the key-value store whose KeyValues are still the stored wire bytes of
 * `mvccpb.KeyValue`: they are spliced into the answer without being decoded. The bytes belong to
 * the store and are never changed by anyone.
 */

/** An encoded `mvccpb.KeyValue`. */
export type RawKeyValue = Uint8Array;

/** The later records of a long reply, which are still in the store and read while it is sent. */
export interface UnreadList {
  readonly count: number;
  /** Their total size in a message, including each one's one-byte tag and length. */
  readonly listBytes: number;
  /**
   * Makes compaction and the closing of the store wait for these records, for a few seconds at
   * most.
   * @returns a function that releases them; it must be called
   */
  keep(): () => void;
  /**
   * The records in order, about a mebibyte at a time. Each array is the caller's.
   * @param taker asked before each batch that has to be read; its refusal gives an empty batch
   * @throws ApiError compacted if a record has since been removed; timeout if the store is gone
   */
  batches(taker?: ReplyTaker): Generator<RawKeyValue[], void, void>;
}

/** Who gets a long reply. */
export interface ReplyTaker {
  /** How many bytes of records to read for it now, if fewer than usual; above 0. */
  readonly portionBytes?: number | undefined;
  /** Large records stay unread for now; each is read once `admitsLarge` agrees. */
  readonly defersLarge?: boolean | undefined;
  /** Whether to read a large record now. If not, the taker decides when the read goes on. */
  admitsLarge?(bytes: number): boolean;
}

/** Who gets the reply of a write; false if nobody waits for it on this member. */
export type WriteTaker = ReplyTaker | false;

export interface RawRangeResponse {
  readonly kind: "range";
  /** For the header: the store's revision when the read was made. */
  readonly revision: MainRevision;
  readonly kvs: readonly RawKeyValue[];
  /** What follows `kvs`. */
  readonly unread?: UnreadList;
  readonly more: boolean;
  readonly count: number;
}

export interface RawPutResponse {
  readonly kind: "put";
  readonly revision: MainRevision;
  readonly prevKv: RawKeyValue | undefined;
  /** In place of `prevKv`, if the reply had no room for it. */
  readonly unread?: UnreadList;
}

export interface RawDeleteRangeResponse {
  readonly kind: "deleteRange";
  readonly revision: MainRevision;
  readonly deleted: number;
  readonly prevKvs: readonly RawKeyValue[];
  /** What follows `prevKvs`. */
  readonly unread?: UnreadList;
}

export interface RawTxnResponse {
  readonly kind: "txn";
  /** For the outer header; a nested transaction's header is an empty message. */
  readonly revision: MainRevision;
  readonly succeeded: boolean;
  /** Parallel to the requests of the branch taken, unless the reply is cut or has no recipient. */
  readonly responses: readonly RawResponse[];
  /** Ranges are missing, since they would list too much: this must not be sent. The writes stand. */
  readonly isCut?: true;
}

export type RawResponse =
  | RawRangeResponse
  | RawPutResponse
  | RawDeleteRangeResponse
  | RawTxnResponse;
