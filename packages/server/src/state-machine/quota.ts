// Step 4 of the write path: refuse above quotaBytes.
import { type etcdserverpb, limits } from "@kvorum/api";

/** What a running member adds to the comparison of size and quota. */
export interface QuotaRules {
  /** The part of the store's size that does not count. Asked only at the quota. */
  exemptBytes(): number;
  hasDiskFor(costBytes: number): boolean;
}

/**
 * The space quota: a request is accepted while its cost keeps the store strictly below `quotaBytes`.
 * Checked at the API, and again when the entry is applied. Source: etcd server/storage/quota.go.
 */
export class Quota {
  /** The effective quota. Below 0, not 0, when the quota is off, since alerts divide by it. */
  readonly quotaBytes: number;
  /** The cost of the last request that was not allowed. */
  refusedBytes = 0;
  rules: QuotaRules = { exemptBytes: () => 0, hasDiskFor: () => true };
  readonly #sizeBytes: () => number;

  /** @param configuredBytes --quota-backend-bytes: 0 is the default of 2 GiB, below 0 is off */
  constructor(configuredBytes: number, sizeBytes: () => number) {
    this.quotaBytes = configuredBytes === 0 ? limits.quotaBytesDefault : configuredBytes;
    this.#sizeBytes = sizeBytes;
  }

  /** Whether a request of this cost may be made; one without cost always may. */
  allows(costBytes: number): boolean {
    if (costBytes === 0) return true;
    const excessBytes = this.quotaBytes < 0 ? -1 : this.#sizeBytes() + costBytes - this.quotaBytes;
    const fits = excessBytes < 0 || excessBytes < this.rules.exemptBytes();
    if (fits && this.rules.hasDiskFor(costBytes)) return true;
    this.refusedBytes = costBytes;
    return false;
  }
}

/**
 * Marks the alarm entries that a member proposes because of its quota. etcd ignores the user of an
 * alarm entry, and no real user has the auth revision 0.
 */
export const QUOTA_USER = { username: "kvorum-quota", revision: 0 } as const;

/** A put's cost against the quota, in bytes. */
export function putCost(request: etcdserverpb.PutRequest): number {
  return plainPutCost(request.key.length + request.value.length);
}

/** @param bytes total length of key and value */
export function plainPutCost(bytes: number): number {
  return limits.quotaPutOverheadBytes + bytes;
}

/** The cost of the costlier branch, nested transactions included; 0 if neither has a put. */
export function txnCost(request: etcdserverpb.TxnRequest): number {
  return Math.max(branchCost(request.success), branchCost(request.failure));
}

function branchCost(ops: readonly etcdserverpb.RequestOp[]): number {
  let cost = 0;
  for (const { request } of ops) {
    if (request?.$case === "requestPut") cost += putCost(request.value);
    else if (request?.$case === "requestTxn") cost += txnCost(request.value);
  }
  return cost;
}
