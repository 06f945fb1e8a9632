import { bigintToBytes, bytesToLatin1, type LeaseId } from "@kvorum/base";
import { type KeyRange, KeyTree } from "../key-index/packed/key-tree.js";
import { TreeFiller } from "../key-index/packed/tree-filler.js";
import { keyAfter } from "../key-index/tree-index.js";
import type { KeysByLease } from "./keys-by-lease.js";
import { leaseLimits } from "./limits.js";

/** The lowest and the highest of some keys, one character a byte. */
export interface KeySpan {
  readonly first: string;
  readonly last: string;
}

/**
 * The keys of all leases, in one tree outside the heap, each prefixed with its lease id. In
 * Kubernetes every Event has a lease.
 *
 * Rejected: a Set for each lease. With a million keys, each took 250 bytes of heap, including its
 * entry in the index.
 */
export class LeasedKeys {
  readonly #tree: KeyTree;
  /** The lease that was asked for last, and what stands before its keys. */
  #lease: LeaseId | undefined;
  #head = "";

  /** @param restored the keys that it has at first */
  constructor(restored?: KeysByLease) {
    this.#tree = restored === undefined ? new KeyTree() : treeOf(restored);
  }

  add(lease: LeaseId, key: string): void {
    this.#tree.set(this.#headOf(lease) + key, 0);
  }

  /** A no-op for a key that the lease doesn't have. */
  delete(lease: LeaseId, key: string): void {
    this.#tree.delete(this.#headOf(lease) + key);
  }

  /**
   * Yields the lease's keys in byte order; each may be deleted once yielded. Reads them in chunks,
   * since all strings might not fit into the heap, and a revocation is replayed at every start.
   */
  *of(lease: LeaseId): Generator<string, void, void> {
    const { start, end } = this.#rangeOf(lease);
    for (let from = start; ; ) {
      const chunk = this.#readChunk({ start: from, end }, leaseLimits.visitedKeyBytesMax);
      if (chunk.length === 0) return;
      for (const key of chunk) yield key.slice(HEAD_LENGTH);
      from = keyAfter(chunk.at(-1)!);
    }
  }

  /** How many keys the lease has. */
  countOf(lease: LeaseId): number {
    return this.#tree.sizeOf(this.#rangeOf(lease));
  }

  /** The span of the lease's keys from `from` on; undefined if there are none. */
  spanOf(lease: LeaseId, from = ""): KeySpan | undefined {
    const { start, end } = this.#rangeOf(lease);
    const [first] = this.#readChunk({ start: start + from, end }, 1);
    if (first === undefined) return undefined;
    const last = this.#tree.lastBelow(end)!;
    return { first: first.slice(HEAD_LENGTH), last: last.slice(HEAD_LENGTH) };
  }

  /** The first keys of the range, with their heads, until they have `bytes`. */
  #readChunk(range: KeyRange, bytes: number): string[] {
    const keys: string[] = [];
    let left = bytes;
    this.#tree.walk(range, (leaf, from, to) => {
      for (let i = from; i < to && left > 0; i++) {
        keys.push(leaf.keyAt(i));
        left -= leaf.keyLengthAt(i);
      }
      return left > 0;
    });
    return keys;
  }

  #rangeOf(lease: LeaseId): KeyRange & { readonly end: string } {
    const start = this.#headOf(lease);
    return { start, end: `${start.slice(0, -1)}\x01` };
  }

  #headOf(lease: LeaseId): string {
    if (lease !== this.#lease) this.#head = headOf(lease);
    this.#lease = lease;
    return this.#head;
  }
}

/** The lease id and a zero byte. Replacing the zero with 1 gives the end of the lease's range. */
const HEAD_LENGTH = 9;

function headOf(lease: LeaseId): string {
  return `${bytesToLatin1(bigintToBytes(lease))}\0`;
}

function treeOf(keys: KeysByLease): KeyTree {
  const filler = new TreeFiller();
  // Without their sign the ids have the order of their bytes.
  for (const unsigned of BigUint64Array.from(keys.leases).sort()) {
    const head = headOf(unsigned);
    for (const position of keys.placesOf(BigInt.asIntN(64, unsigned))) {
      filler.characters.addText(head);
      keys.copyKey(position, filler.characters);
      filler.endKey(0);
    }
  }
  return filler.end();
}
