import { WireError, WireReader } from "./wire-reader.ts";

/** Where a message has lists, by field number. */
export interface ListFields {
  readonly [field: number]: ListField | undefined;
}

interface ListField {
  /** What the field is a list of. "numbers" may be packed. Absent: it is no list. */
  readonly items?: "delimited" | "numbers";
  /** The lists within the field's message. */
  readonly inner?: ListFields;
}

const TXN: ListFields = {
  1: { items: "delimited" },
  get 2() {
    return OPERATIONS;
  },
  get 3() {
    return OPERATIONS;
  },
};
const OPERATIONS: ListField = { items: "delimited", inner: { 4: { inner: TXN } } };

/** The lists of every request that has any, by the path of its method. */
export const REQUEST_LISTS: Readonly<Record<string, ListFields | undefined>> = {
  "/etcdserverpb.KV/Txn": TXN,
  "/etcdserverpb.Watch/Watch": { 1: { inner: { 5: { items: "numbers" } } } },
  "/etcdserverpb.Cluster/MemberAdd": { 1: { items: "delimited" } },
  "/etcdserverpb.Cluster/MemberUpdate": { 2: { items: "delimited" } },
  "/kvorumpb.Diagnostics/RevisionTimes": { 1: { items: "numbers" } },
};

const DELIMITED = 2;

/**
 * Whether a message's lists, at all depths together, have more than `itemsMax` items. Nothing is
 * decoded: an item of two bytes would take a hundred times that on the heap.
 * @throws WireError if a message that is long enough to have so many is malformed
 */
export function hasMoreItems(message: Uint8Array, lists: ListFields, itemsMax: number): boolean {
  if (message.length <= itemsMax) return false;
  return countItems(new WireReader(message), { lists, end: message.length, depth: 0 }) > itemsMax;
}

/** Two levels for each nested transaction. Source: the deepest that its decoder reads. */
const DEPTH_MAX = 2_000;

function countItems(
  reader: WireReader,
  { lists, end, depth }: { readonly lists: ListFields; readonly end: number; depth: number },
): number {
  if (depth > DEPTH_MAX) throw new WireError(`messages nested deeper than ${DEPTH_MAX}`);
  let count = 0;
  while (reader.position < end) {
    const tag = reader.tag();
    const field = lists[tag >>> 3];
    const isDelimited = (tag & 7) === DELIMITED;
    if (isDelimited && field?.items === "numbers") {
      for (const byte of reader.bytes()) if (byte < 0x80) count++;
      continue;
    }
    if (field?.items !== undefined) count++;
    if (isDelimited && field?.inner !== undefined) {
      count += countItems(reader, {
        lists: field.inner,
        end: reader.delimited(),
        depth: depth + 1,
      });
    } else reader.skipField(tag);
  }
  return count;
}
