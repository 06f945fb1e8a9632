import { LEASE_KEY_TAG } from "@kvorum/api";
import {
  bigintToBytes,
  bytesToLatin1,
  type LeaseId,
  latin1ToBytes,
  varintSize,
  writeVarint,
} from "@kvorum/base";
import type { CopiedKeys } from "../key-index/packed/key-leaf.ts";
import { type KeyRange, KeyTree } from "../key-index/packed/key-tree.ts";
import { TreeFiller } from "../key-index/packed/tree-filler.ts";
import { keyAfter } from "../key-index/tree-index.ts";
import type { KeysByLease } from "./keys-by-lease.ts";
import { leaseLimits } from "./limits.ts";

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
    for (let from = start; ;) {
      const chunk = this.#readChunk({ start: from, end }, leaseLimits.visitedKeyBytesMax);
      if (chunk.length === 0) return;
      for (const key of chunk) yield key.slice(HEAD_LENGTH);
      from = keyAfter(chunk.at(-1)!);
    }
  }

  /**
   * The keys that the lease has now, in byte order, as chunks of a LeaseTimeToLiveResponse. The call
   * only copies packed leaves. Each chunk is encoded when it is iterated, which may be turns later.
   */
  chunksOf(lease: LeaseId): Iterable<Uint8Array> {
    const copies: CopiedKeys[] = [];
    this.#tree.walk(this.#rangeOf(lease), (leaf, from, to) => {
      if (from < to) copies.push(leaf.copyKeys({ from, to }));
      return true;
    });
    return encodeEach(copies);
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

function* encodeEach(copies: readonly CopiedKeys[]): Iterable<Uint8Array> {
  for (const keys of copies) yield encodeChunk(keys);
}

/** Leaves out the head of each key, which may reach beyond the prefix into the suffix. */
function encodeChunk(keys: CopiedKeys): Uint8Array {
  const { suffixes, starts } = keys;
  const prefix = latin1ToBytes(keys.prefix.slice(HEAD_LENGTH));
  const skipped = Math.max(0, HEAD_LENGTH - keys.prefix.length);
  const lengthAt = (i: number) => prefix.length + starts[i + 1]! - starts[i]! - skipped;
  const count = starts.length - 1;
  let bytes = 0;
  for (let i = 0; i < count; i++) bytes += 1 + varintSize(lengthAt(i)) + lengthAt(i);
  const chunk = Buffer.allocUnsafe(bytes);
  for (let i = 0, to = 0; i < count; i++) {
    chunk[to++] = LEASE_KEY_TAG;
    to = writeVarint(chunk, to, lengthAt(i));
    for (let at = 0; at < prefix.length; at++) chunk[to++] = prefix[at]!;
    for (let at = starts[i]! + skipped, end = starts[i + 1]!; at < end; at++) {
      chunk[to++] = suffixes[at]!;
    }
  }
  return chunk;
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
