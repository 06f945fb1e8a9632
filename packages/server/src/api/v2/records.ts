import { etcdserverpb, type mvccpb } from "@kvorum/api";
import { prefixEnd, utf8, utf8Text } from "@kvorum/base";
import type { V2Event } from "./event.ts";
import { v2Limits } from "./limits.ts";
import { type Effects, Tree, type V2Node } from "./tree.ts";

/**
 * How the v2 API's content is laid out in the v3 store:
 *
 * ```
 *  /v2/keys/a/b      the value of the key /a/b, as it is
 *  /v2/nodes/a/b     {"createdIndex":4,"modifiedIndex":7,"expiration":"2030-01-01T00:00:00Z"}
 *  /v2/nodes/a       {"dir":true,"createdIndex":4,"modifiedIndex":4}
 *  /v2/index         the index of the last change
 *  /v2/events/007    the newest change whose index ends with these digits, unless trimmed
 *  /v2/waiting       put by a member that waits for its turn (fairness.ts)
 * ```
 *
 * A jump of the revision, as in a restore, raises the index too: until the next change, it is the
 * revision of that jump.
 */
export const PREFIX = "/v2/";
export const INDEX = "/v2/index";
export const EVENTS = "/v2/events/";
export const WAITING = "/v2/waiting";
export const KEYS = "/v2/keys";
export const NODES = "/v2/nodes";

interface NodeRecord {
  readonly dir?: true;
  readonly createdIndex: number;
  readonly modifiedIndex: number;
  readonly expiration?: string;
}

/**
 * A transaction that makes changes or, if another change came first, reads the current index.
 * @param index the index of the last change, before and after these
 */
export function txnOf(
  index: Readonly<Record<"before" | "after" | "lastJump", number>>,
  operations: readonly etcdserverpb.RequestOp[],
): etcdserverpb.TxnRequest {
  return {
    compare: [isAt(index)],
    success: [putOf(INDEX, String(index.after)), ...operations],
    failure: [rangeOf({ key: utf8(INDEX) })],
  };
}

/** Where the change with this index is stored, until a later one takes its place. */
export function eventKeyOf(index: number): string {
  return EVENTS + String(index % v2Limits.historyEvents).padStart(3, "0");
}

/** The deletions that leave only the records of the events with the indexes `[start, end)`. */
export function trimmingOf({ start, end }: Record<"start" | "end", number>) {
  if (start <= 1 || end - start >= v2Limits.historyEvents) return [];
  const [after, first] = [eventKeyOf(end), eventKeyOf(start)];
  if (after < first) return [deletionOf(after, utf8(first))];
  return [deletionOf(after, prefixEnd(utf8(EVENTS))), deletionOf(EVENTS, utf8(first))];
}

/** The index by the result of a range over `INDEX`. @param lastJump as in `V2Access` */
export function indexOf([kv]: readonly mvccpb.KeyValue[], lastJump: number): number {
  if (kv === undefined || kv.modRevision < lastJump) return lastJump;
  const index = Number(utf8Text(kv.value));
  return Number.isSafeInteger(index) ? index : 0;
}

/** Builds the v2 tree and index from records, which must be added in key order. */
export class Content {
  readonly tree = new Tree();
  index: number;
  readonly #lastJump: number;
  readonly #values = new Map<string, string>();

  constructor(lastJump = 0) {
    this.index = lastJump;
    this.#lastJump = lastJump;
  }

  /** Records that somebody else has put there, and that mean nothing here, are left out. */
  add(kv: mvccpb.KeyValue): void {
    const key = utf8Text(kv.key);
    if (key === INDEX) this.index = indexOf([kv], this.#lastJump);
    else if (key.startsWith(`${KEYS}/`))
      this.#values.set(key.slice(KEYS.length), utf8Text(kv.value));
    else if (key.startsWith(`${NODES}/`)) this.#addNode(key.slice(NODES.length), kv.value);
  }

  #addNode(path: string, json: Uint8Array): void {
    const record = parsed<NodeRecord>(json);
    if (record === undefined || !Number.isSafeInteger(record.modifiedIndex)) return;
    const { dir, createdIndex, modifiedIndex, expiration } = record;
    this.tree.put({
      path,
      value: dir ? undefined : (this.#values.get(path) ?? ""),
      children: dir ? new Map() : undefined,
      createdIndex,
      modifiedIndex,
      expirationMs: expiration === undefined ? undefined : Date.parse(expiration),
    });
    this.#values.delete(path);
  }
}

/** Undefined if the JSON is not an event. */
export function eventOf(json: Uint8Array): V2Event | undefined {
  const event = parsed<V2Event>(json);
  return Number.isSafeInteger(event?.node?.modifiedIndex) ? event : undefined;
}

function parsed<Value extends object>(json: Uint8Array): Value | undefined {
  try {
    const value: unknown = JSON.parse(utf8Text(json));
    return typeof value === "object" && value !== null ? (value as Value) : undefined;
  } catch {
    // Not of this API.
    return undefined;
  }
}

/** The writes that store an event and its effects. */
export function operationsOf(event: V2Event, { removed, put }: Effects): etcdserverpb.RequestOp[] {
  return [
    putOf(eventKeyOf(event.node.modifiedIndex!), JSON.stringify(event)),
    ...(removed === undefined ? [] : removalOf(removed)),
    ...put.flatMap(putsOf),
  ];
}

function putsOf(node: V2Node): etcdserverpb.RequestOp[] {
  const { path, value, createdIndex, modifiedIndex, expirationMs } = node;
  const record: NodeRecord = {
    ...(value === undefined ? { dir: true } : {}),
    createdIndex,
    modifiedIndex,
    ...(expirationMs === undefined ? {} : { expiration: new Date(expirationMs).toISOString() }),
  };
  const own = putOf(NODES + path, JSON.stringify(record));
  // A directory may take the place of a key.
  return [own, value === undefined ? deletionOf(KEYS + path) : putOf(KEYS + path, value)];
}

function removalOf({ path, children }: V2Node): etcdserverpb.RequestOp[] {
  return [KEYS, NODES].flatMap((folder) => {
    const own = deletionOf(folder + path);
    const inside = `${folder}${path}/`;
    return children === undefined ? [own] : [own, deletionOf(inside, prefixEnd(utf8(inside)))];
  });
}

/** Before the first change since the last jump, the key is older than that, or not there. */
function isAt({ before, lastJump }: Parameters<typeof txnOf>[0]): etcdserverpb.Compare {
  const { Compare_CompareResult: Result, Compare_CompareTarget: Target } = etcdserverpb;
  const common = { key: utf8(INDEX), rangeEnd: NO_BYTES, result: Result.EQUAL };
  if (before === lastJump) {
    const targetUnion = { $case: "modRevision", value: lastJump + 1 } as const;
    return { ...common, result: Result.LESS, target: Target.MOD, targetUnion };
  }
  const targetUnion = { $case: "value", value: utf8(String(before)) } as const;
  return { ...common, target: Target.VALUE, targetUnion };
}

export function rangeOf(request: Partial<etcdserverpb.RangeRequest>): etcdserverpb.RequestOp {
  return { request: { $case: "requestRange", value: { ...EMPTY_RANGE, ...request } } };
}

export function putOf(key: string, value: string): etcdserverpb.RequestOp {
  const put = { ...EMPTY_PUT, key: utf8(key), value: utf8(value) };
  return { request: { $case: "requestPut", value: put } };
}

export function deletionOf(key: string, rangeEnd: Uint8Array = NO_BYTES): etcdserverpb.RequestOp {
  return {
    request: { $case: "requestDeleteRange", value: { key: utf8(key), rangeEnd, prevKv: false } },
  };
}

const NO_BYTES = new Uint8Array(0);
const EMPTY_RANGE = etcdserverpb.RangeRequest.decode(NO_BYTES);
const EMPTY_PUT = etcdserverpb.PutRequest.decode(NO_BYTES);
