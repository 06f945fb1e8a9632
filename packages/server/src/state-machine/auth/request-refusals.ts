import type { ApiErrorName, etcdserverpb } from "@kvorum/api";
import { bytesToLatin1, type LeaseId, latin1ToBytes } from "@kvorum/base";
import type { Lessor } from "@kvorum/mvcc";
import type { AuthInfo } from "./auth-info.ts";
import type { AuthStore } from "./auth-store.ts";
import type { Access } from "./range-permissions.ts";

type Refusal = ApiErrorName | undefined;

const NO_BYTES = new Uint8Array(0);

/**
 * Why a user may not make a request on keys; undefined if they may. Checked where a read is served
 * and where a write is applied. The lessor supplies the keys of leases: to attach a key to a lease,
 * a user must be allowed to write all keys of that lease.
 * Source: etcd server/etcdserver/apply/auth.go.
 */
export class RequestRefusals {
  readonly #auth: AuthStore;
  readonly #lessor: () => Pick<Lessor, "spanOf">;

  constructor(auth: AuthStore, lessor: () => Pick<Lessor, "spanOf">) {
    this.#auth = auth;
    this.#lessor = lessor;
  }

  range(who: AuthInfo, request: etcdserverpb.RangeRequest): Refusal {
    return this.#auth.accessRefusal(who, "read", request);
  }

  put(who: AuthInfo, { key, lease, prevKv }: etcdserverpb.PutRequest): Refusal {
    const single = { key, rangeEnd: NO_BYTES };
    return (
      this.#auth.accessRefusal(who, "write", single) ??
      this.leaseKeys(who, "write", lease) ??
      (prevKv ? this.#auth.accessRefusal(who, "read", single) : undefined)
    );
  }

  deleteRange(who: AuthInfo, request: etcdserverpb.DeleteRangeRequest): Refusal {
    return (
      this.#auth.accessRefusal(who, "write", request) ??
      (request.prevKv ? this.#auth.accessRefusal(who, "read", request) : undefined)
    );
  }

  /** Both branches count, whichever will be taken. */
  txn(who: AuthInfo, { compare, success, failure }: etcdserverpb.TxnRequest): Refusal {
    for (const compared of compare) {
      const refusal = this.#auth.accessRefusal(who, "read", compared);
      if (refusal !== undefined) return refusal;
    }
    return this.#ops(who, success) ?? this.#ops(who, failure);
  }

  /**
   * Checks access to all keys of a lease; a missing lease has none. Every put with a lease calls
   * this, so only the first key in each granted range is looked at.
   */
  leaseKeys(who: AuthInfo, access: Access, lease: LeaseId): Refusal {
    if (this.#auth.adminRefusal(who) === undefined) return undefined;
    let span = lease === 0n ? undefined : this.#lessor().spanOf(lease);
    while (span !== undefined) {
      const key = latin1ToBytes(span.first);
      const refusal = this.#auth.accessRefusal(who, access, { key, rangeEnd: NO_BYTES });
      if (refusal !== undefined) return refusal;
      const end = this.#auth.grantedEnd(who, access, key);
      const from = end && bytesToLatin1(end);
      if (from === undefined || span.last < from) break;
      span = this.#lessor().spanOf(lease, from);
    }
    return undefined;
  }

  keys(who: AuthInfo, access: Access, keys: readonly Uint8Array[]): Refusal {
    if (this.#auth.adminRefusal(who) === undefined) return undefined;
    for (const key of keys) {
      const refusal = this.#auth.accessRefusal(who, access, { key, rangeEnd: NO_BYTES });
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }

  #ops(who: AuthInfo, ops: readonly etcdserverpb.RequestOp[]): Refusal {
    for (const { request } of ops) {
      const refusal = this.#op(who, request);
      if (refusal !== undefined) return refusal;
    }
    return undefined;
  }

  #op(who: AuthInfo, request: etcdserverpb.RequestOp["request"]): Refusal {
    switch (request?.$case) {
      case "requestRange":
        return this.range(who, request.value);
      case "requestPut":
        return this.put(who, request.value);
      case "requestDeleteRange":
        return this.deleteRange(who, request.value);
      case "requestTxn":
        return this.txn(who, request.value);
      default:
        return undefined;
    }
  }
}
