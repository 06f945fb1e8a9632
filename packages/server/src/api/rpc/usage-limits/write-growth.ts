import type { etcdserverpb } from "@kvorum/api";
import { bytesToLatin1 } from "@kvorum/base";
import type { PrefixCount, PrefixCounts } from "@kvorum/mvcc";
import { limitBounds } from "./limits.ts";

/** A request that can add to a prefix. */
export type Write = etcdserverpb.PutRequest | etcdserverpb.TxnRequest;

export interface Amount {
  bytes: number;
  keys: number;
}

/** What a write adds to each of the counted prefixes that it touches. */
export type Growth = Map<PrefixCount, Amount>;

/**
 * Works out what a write adds, against the keys' present sizes. A transaction counts with the
 * costlier of its branches, for each prefix and for bytes and keys apart.
 */
export class GrowthMeter {
  /** The keys whose deletion or shrinking has been subtracted. */
  credited: Set<string> | undefined;
  /** The prefixes under which the write adds a key, or more than a little to an existing one. */
  readonly beyondGrace = new Set<PrefixCount>();
  readonly #counts: PrefixCounts;
  readonly #spent: ReadonlySet<string> | undefined;
  /** What the present branch has done to each key so far. Kept only while subtracting. */
  #touched: Map<string, "put" | "deleted"> | undefined;
  #keysLeft: number = limitBounds.creditedKeysMax;

  /**
   * @param spent if given, what the write frees is subtracted, except for these keys. That takes
   *   longer, so it is for a write that doesn't fit otherwise.
   */
  constructor(counts: PrefixCounts, spent?: ReadonlySet<string>) {
    this.#counts = counts;
    this.#spent = spent;
    if (spent !== undefined) this.credited = new Set();
  }

  of(write: Write): Growth {
    const growth: Growth = new Map();
    if ("key" in write) this.#addPut(growth, write);
    else this.#addTxn(growth, write, { isNested: false });
    return growth;
  }

  #addTxn(growth: Growth, txn: etcdserverpb.TxnRequest, { isNested }: { isNested: boolean }): void {
    const [success, failure] = [txn.success, txn.failure].map((ops) => {
      if (!isNested && this.#spent !== undefined) this.#touched = new Map();
      const branch: Growth = new Map();
      for (const { request } of ops) {
        if (request?.$case === "requestPut") this.#addPut(branch, request.value);
        else if (request?.$case === "requestDeleteRange") this.#addDeletion(branch, request.value);
        else if (request?.$case === "requestTxn")
          this.#addTxn(branch, request.value, { isNested: true });
      }
      return branch;
    }) as [Growth, Growth];
    for (const count of new Set([...success.keys(), ...failure.keys()])) {
      const [one = NOTHING, other = NOTHING] = [success.get(count), failure.get(count)];
      add(growth, [count], {
        bytes: Math.max(one.bytes, other.bytes),
        keys: Math.max(one.keys, other.keys),
      });
    }
  }

  #addPut(growth: Growth, put: etcdserverpb.PutRequest): void {
    const counts = this.#counts.of(put.key);
    if (counts.length === 0) return;
    const { beforeBytes, afterBytes, keepsSize } = this.#counts.sizesOf(put);
    const amount = { bytes: afterBytes - beforeBytes, keys: beforeBytes === 0 ? 1 : 0 };
    if (keepsSize) amount.bytes = Math.min(0, amount.bytes);
    if (this.#touched === undefined) amount.bytes = Math.max(0, amount.bytes);
    else {
      const key = bytesToLatin1(put.key);
      // As in etcd, a branch may delete up to "\0" and then put a key of that range.
      if (this.#touched.get(key) === "deleted")
        Object.assign(amount, { bytes: afterBytes, keys: 1 });
      else if (amount.bytes < 0 && !this.#credit(key)) amount.bytes = 0;
      this.#touched.set(key, "put");
    }
    if (amount.keys > 0 || amount.bytes > limitBounds.grace.keyBytesMax)
      for (const count of counts) this.beyondGrace.add(count);
    add(growth, counts, amount);
  }

  #addDeletion(growth: Growth, deletion: etcdserverpb.DeleteRangeRequest): void {
    const touched = this.#touched;
    if (touched === undefined || this.#keysLeft <= 0) return;
    this.#counts.visitDeleted(deletion, (key, bytes) => {
      if (!touched.has(key) && this.#credit(key)) {
        touched.set(key, "deleted");
        add(growth, this.#counts.of(key), { bytes: -bytes, keys: -1 });
      }
      return --this.#keysLeft > 0;
    });
  }

  #credit(key: string): boolean {
    if (this.#spent!.has(key)) return false;
    this.credited!.add(key);
    return true;
  }
}

const NOTHING: Readonly<Amount> = { bytes: 0, keys: 0 };

function add(growth: Growth, counts: readonly PrefixCount[], { bytes, keys }: Amount): void {
  for (const count of counts) {
    const sum = growth.get(count) ?? NOTHING;
    growth.set(count, { bytes: sum.bytes + bytes, keys: sum.keys + keys });
  }
}
