import type { LeaseId } from "@kvorum/base";
import type { ByteRun } from "../key-index/packed/byte-run.ts";
import { type KeyLeaf, LEAF_KEYS_MAX } from "../key-index/packed/key-leaf.ts";
import type { TreeIndex } from "../key-index/tree-index.ts";

/**
 * The positions of each lease's keys in an index, which must not change while this is in use. A
 * restore finds the keys in key order, but the lessor needs them grouped by lease.
 */
export class KeysByLease {
  /** The first key whose lease doesn't exist. A lease with that id may still be granted. */
  keyOfLostLease: string | undefined;
  readonly #leaves: KeyLeaf[] = [];
  /** Each is a leaf's number times `LEAF_KEYS_MAX`, plus the key's place in it. */
  readonly #positions = new Map<LeaseId, number[]>();

  /** A key whose lease doesn't exist has none in the index afterwards. */
  constructor(index: TreeIndex, exists: (lease: LeaseId) => boolean) {
    index.visitPacked("", Number.POSITIVE_INFINITY, (leaf, i, entries) => {
      const lease = entries.leaseOf(leaf.valueAt(i));
      if (lease === 0n) return;
      if (this.#leaves.at(-1) !== leaf) this.#leaves.push(leaf);
      const position = (this.#leaves.length - 1) * LEAF_KEYS_MAX + i;
      const positions = this.#positions.get(lease);
      if (positions !== undefined) positions.push(position);
      else if (exists(lease)) this.#positions.set(lease, [position]);
      else {
        this.keyOfLostLease ??= leaf.keyAt(i);
        entries.setLease(leaf.valueAt(i), 0n);
      }
    });
  }

  /** Those that have keys, in no order. */
  get leases(): Iterable<LeaseId> {
    return this.#positions.keys();
  }

  /** The lease's keys in order, for `copyKey`. */
  placesOf(lease: LeaseId): readonly number[] {
    return this.#positions.get(lease) ?? [];
  }

  copyKey(position: number, into: ByteRun): void {
    this.#leaves[Math.floor(position / LEAF_KEYS_MAX)]!.copyKey(position % LEAF_KEYS_MAX, into);
  }
}
