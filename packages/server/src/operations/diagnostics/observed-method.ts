import { decodeMessage, decodeTxnRequest, etcdserverpb, WireError } from "@kvorum/api";
import { isReadOnlyTxn } from "../../api/rpc/kv/txn-validation.ts";

/** What the observers know about a method. */
export interface ObservedMethod {
  /** "/etcdserverpb.KV/Put" */
  readonly path: string;
  /** "KV/Put" */
  readonly name: string;
  /** The tags that lead to the request's key, as alternatives. Empty if it has no key. */
  readonly keyTags: readonly (readonly number[])[];
  /** A unary call that may wait for other clients for hours. */
  readonly isLongLived: boolean;
  readonly isWatch: boolean;
  /** A unary KV call. It is short, frequent, and can't invalidate its own token. */
  readonly isHot: boolean;
  /** The method behind `top`. */
  readonly isTraffic: boolean;
}

export function observedMethod(path: string): ObservedMethod {
  const name = methodName(path);
  return {
    path,
    name,
    keyTags: KEY_TAGS.get(name) ?? [],
    isLongLived: name === "Lock/Lock" || name === "Election/Campaign",
    isHot: name.startsWith("KV/") && name !== "KV/RangeStream",
    isWatch: name === "Watch/Watch",
    isTraffic: name === "Diagnostics/Traffic",
  };
}

/** "KV/Put" for "/etcdserverpb.KV/Put", "v2/PUT" for "/v2/PUT". */
export function methodName(path: string): string {
  return path.slice(Math.max(0, path.lastIndexOf(".")) + 1);
}

/** The tags of length-delimited fields 1, 2 and 3. */
const [FIRST, SECOND, THIRD] = [0x0a, 0x12, 0x1a];

const KEY_TAGS = new Map<string, readonly (readonly number[])[]>([
  ...[
    "KV/Range",
    "KV/RangeStream",
    "KV/Put",
    "KV/DeleteRange",
    "Lock/Lock",
    "Lock/Unlock",
    "Election/Campaign",
    "Election/Leader",
    "Election/Observe",
    "v2/GET",
    "v2/HEAD",
    "v2/PUT",
    "v2/POST",
    "v2/DELETE",
  ].map((name) => [name, [[FIRST]]] as const),
  ...["Watch/Watch", "Election/Proclaim", "Election/Resign"].map(
    (name) => [name, [[FIRST, FIRST]]] as const,
  ),
  // The first compare, or else the first operation: a put, a range or a delete.
  ["KV/Txn", [[FIRST, THIRD], ...[SECOND, FIRST, THIRD].map((op) => [SECOND, op, FIRST])]],
]);

/** Whether a request changes keys, leases, users, members or the store. */
export function isWrite({ name }: ObservedMethod, request: Buffer | undefined): boolean {
  if (WRITES.has(name)) return true;
  if (request === undefined) return false;
  try {
    if (name === "KV/Txn") return !isReadOnlyTxn(decodeTxnRequest(request));
    if (name !== "Maintenance/Alarm") return false;
    const { action } = decodeMessage(etcdserverpb.AlarmRequest, request);
    return action !== etcdserverpb.AlarmRequest_AlarmAction.GET;
  } catch (error) {
    if (error instanceof WireError) return false;
    throw error;
  }
}

/** Renewals and logins are neither reads nor audited writes. */
export function isRead(method: ObservedMethod, request: Buffer | undefined): boolean {
  const { name } = method;
  return (
    name !== "Lease/LeaseKeepAlive" && name !== "Auth/Authenticate" && !isWrite(method, request)
  );
}

/** Whether the method writes only through local requests, which have their own audit lines. */
export function writesLocally({ name }: ObservedMethod): boolean {
  return LOCAL_WRITES.has(name);
}

const LOCAL_WRITES: ReadonlySet<string> = new Set([
  "Lock/Lock",
  "Lock/Unlock",
  "Election/Campaign",
  "Election/Proclaim",
  "Election/Resign",
  "v2/PUT",
  "v2/POST",
  "v2/DELETE",
]);

const WRITES: ReadonlySet<string> = new Set([
  ...LOCAL_WRITES,
  "KV/Put",
  "KV/DeleteRange",
  "KV/Compact",
  "Lease/LeaseGrant",
  "Lease/LeaseRevoke",
  ...["Add", "Remove", "Update", "Promote"].map((change) => `Cluster/Member${change}`),
  "Maintenance/Defragment",
  "Maintenance/MoveLeader",
  "Maintenance/Downgrade",
  "Auth/AuthEnable",
  "Auth/AuthDisable",
  ...["Add", "Delete", "ChangePassword", "GrantRole", "RevokeRole"].map((c) => `Auth/User${c}`),
  ...["Add", "Delete", "GrantPermission", "RevokePermission"].map((c) => `Auth/Role${c}`),
]);
