import { etcdserverpb, type RawKeyValue } from "@kvorum/api";
import { latin1ToBytes } from "@kvorum/base";
import type { FoundRevision } from "../key-index/found-revision.ts";
import { encodeKeyValue, KeyValueReader } from "../record/key-value.ts";

/** What the index says of one key of a range. */
export interface IndexedItem extends Readonly<FoundRevision> {
  readonly key: string;
}

type RangeRequest = etcdserverpb.RangeRequest;
const { RangeRequest_SortOrder: SortOrder, RangeRequest_SortTarget: SortTarget } = etcdserverpb;

/**
 * Whether the request wants its keys in the index's own order. The order NONE means ASCEND. etcd
 * differs for NONE with another target: it applies the limit first, and sorts only those keys.
 */
export function isInKeyOrder({ sortOrder, sortTarget }: RangeRequest): boolean {
  return sortTarget === SortTarget.KEY && sortOrder !== SortOrder.DESCEND;
}

export function hasRevisionFilters(request: RangeRequest): boolean {
  return (
    request.minModRevision !== 0 ||
    request.maxModRevision !== 0 ||
    request.minCreateRevision !== 0 ||
    request.maxCreateRevision !== 0
  );
}

/** 0 leaves a bound open; bounds are inclusive. */
export function passesFilters(request: RangeRequest, { main, created }: FoundRevision): boolean {
  const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = request;
  return (
    (maxModRevision === 0 || main <= maxModRevision) &&
    (minModRevision === 0 || main >= minModRevision) &&
    (maxCreateRevision === 0 || created <= maxCreateRevision) &&
    (minCreateRevision === 0 || created >= minCreateRevision)
  );
}

/** The value in a record, as a view of it. */
export function valueOfRecord(record: RawKeyValue): Uint8Array {
  return reader.read(record).value();
}

/** The KeyValue of keys_only: without lease, as etcd 3.7 builds it from its index. */
export function keyOnly({ key, main, created, version }: IndexedItem): RawKeyValue {
  return encodeKeyValue({
    key: latin1ToBytes(key),
    createRevision: created,
    modRevision: main,
    version,
    value: NO_VALUE,
    lease: 0n,
  });
}

/** The KeyValue of keys_only when the order is by value: the record with its value emptied. */
export function withoutValue(record: RawKeyValue): RawKeyValue {
  const { createRevision, modRevision, version, lease } = reader.read(record);
  const key = reader.key();
  return encodeKeyValue({ key, createRevision, modRevision, version, value: NO_VALUE, lease });
}

const NO_VALUE = Buffer.alloc(0);
const reader = new KeyValueReader();
