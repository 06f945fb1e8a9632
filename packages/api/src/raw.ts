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
  /** Of all of them in a message, each behind a tag of one byte and its length. */
  readonly listBytes: number;
  /**
   * Makes a compaction and the store's closing wait for them, a few seconds at most.
   * @returns gives them free; it must be called
   */
  keep(): () => void;
  /**
   * The records in their order, about a mebibyte at a time.
   * @throws ApiError compacted when a record has gone since; timeout when the store has
   */
  batches(): Generator<RawKeyValue[], void, void>;
}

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
  /** In place of `prevKv`, in a transaction with a long reply. */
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
  /** Parallel to the requests of the taken branch, unless it is cut or answered to nobody. */
  readonly responses: readonly RawResponse[];
  /** Ranges are missing, since they would list too much: this must not be sent. The writes stand. */
  readonly isCut?: true;
}

export type RawResponse =
  | RawRangeResponse
  | RawPutResponse
  | RawDeleteRangeResponse
  | RawTxnResponse;
