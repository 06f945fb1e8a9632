import type { etcdserverpb } from "@kvorum/api";
import { bytesToLatin1, latin1ToBytes, prefixEnd } from "@kvorum/base";
import { emptyRevision } from "../key-index/found-revision.ts";
import type { LiveEntry } from "../key-index/tree-index.ts";
import { visitKeySizes } from "../read/key-sizes.ts";
import { sizeOfKeyValue } from "../record/key-value.ts";
import { storedBytes } from "../record/revision-key.ts";
import {
  type KeyCounter,
  type LiveCount,
  type StoreState,
  toKeyOrRange,
  toKeyRange,
} from "../store-state.ts";
import type { Revision } from "../types.ts";

/** The live keys under one prefix. Only `PrefixCounts` changes it. */
export interface PrefixCount extends LiveCount {
  /** A latin1 string, like all keys. */
  readonly prefix: string;
  /** Set until the keys that existed before have been counted. The numbers mean nothing so long. */
  scan: Promise<void> | undefined;
}

/** The size of a key's newest record before and after a put. A missing key has the size 0. */
export interface PutSizes {
  readonly beforeBytes: number;
  readonly afterBytes: number;
  /** The key exists, and only its revisions, version or lease can make its record longer. */
  readonly keepsSize: boolean;
}

/**
 * Counts the live keys and their bytes under some prefixes. A scan of the index counts one revision,
 * and every later change adds its difference. Nothing is stored, so each store counts anew.
 */
export class PrefixCounts implements KeyCounter {
  readonly #state: StoreState;
  #counts = new Map<string, PrefixCount>();
  #trie = new PrefixTrie<PrefixCount>([]);

  constructor(state: StoreState) {
    this.#state = state;
  }

  /**
   * Counts these prefixes from now on, and no others. One that is counted already keeps its count.
   * @returns the counts, in the same order
   */
  follow(prefixes: readonly string[]): PrefixCount[] {
    const added: PrefixCount[] = [];
    const counts = prefixes.map((prefix) => {
      const known = this.#counts.get(prefix);
      if (known === undefined) added.push({ prefix, keys: 0, bytes: 0, scan: undefined });
      return known ?? added.at(-1)!;
    });
    this.#counts = new Map(counts.map((count) => [count.prefix, count]));
    this.#trie = new PrefixTrie(counts);
    const { promise, resolve } = Promise.withResolvers<void>();
    for (const count of added) count.scan = promise;
    // A paused write has made changes that a scan of the current revision would not see.
    const { pausedWrite } = this.#state;
    const scan = () => resolve(this.#scan(added));
    if (pausedWrite === undefined) scan();
    else pausedWrite.waiters.push(scan);
    return counts;
  }

  /** The counts that the key belongs to. */
  of(key: Uint8Array | string): readonly PrefixCount[] {
    return this.#trie.of(key);
  }

  /** What the put would do to its key's size if it were applied now. */
  sizesOf({ key, value, lease, ignoreValue, ignoreLease }: etcdserverpb.PutRequest): PutSizes {
    const { index, records, currentRevision } = this.#state;
    const text = bytesToLatin1(key);
    const main = currentRevision + 1;
    const beforeBytes = index.find(text, main, found) ? records.sizes.of(found.main, found.sub) : 0;
    const fields = { key, value, lease, createRevision: main, modRevision: main, version: 1 };
    const size = () => storedBytes(sizeOfKeyValue(fields), false);
    if (beforeBytes === 0) return { beforeBytes, afterBytes: size(), keepsSize: false };
    if (ignoreValue) return { beforeBytes, afterBytes: beforeBytes, keepsSize: true };
    fields.createRevision = found.created;
    fields.modRevision = found.main;
    fields.version = found.version;
    fields.lease = index.leaseOf(text);
    const keepsSize = size() <= beforeBytes;
    fields.modRevision = main;
    fields.version++;
    if (!ignoreLease) fields.lease = lease;
    return { beforeBytes, afterBytes: size(), keepsSize };
  }

  /** Gives `visitor` the keys that the request would delete now, until it returns false. */
  visitDeleted(
    { key, rangeEnd }: etcdserverpb.DeleteRangeRequest,
    visitor: (key: string, bytes: number) => boolean,
  ): void {
    const { index, records, currentRevision } = this.#state;
    index.visit(toKeyOrRange(key, rangeEnd), currentRevision + 1, found, (keyOf) =>
      visitor(keyOf(), records.sizes.of(found.main, found.sub)),
    );
  }

  /**
   * Call it before the index learns of a put, and `addKey` afterwards.
   * @param entry the key's, if it is known
   * @returns the counts that the key belongs to
   */
  removeReplaced(key: Uint8Array, entry: LiveEntry | undefined): readonly PrefixCount[] {
    const counts = this.of(key);
    if (counts.length === 0) return counts;
    const { index, currentRevision } = this.#state;
    const isLive =
      entry === undefined
        ? index.find(bytesToLatin1(key), currentRevision + 1, found)
        : index.findLive(entry, currentRevision + 1, found);
    if (isLive) this.#remove(counts, found);
    return counts;
  }

  /** Notes a deletion. @param last the revision of the key's last record */
  deleted(key: string, last: Revision): void {
    this.#remove(this.of(key), last);
  }

  #remove(counts: readonly PrefixCount[], last: Revision): void {
    for (const count of counts) {
      count.keys--;
      count.bytes -= this.#state.records.sizes.of(last.main, last.sub);
    }
  }

  async #scan(added: readonly PrefixCount[]): Promise<void> {
    const { pins } = this.#state;
    // The scan covers the changes that were noted while a write was paused.
    for (const count of added) count.keys = count.bytes = 0;
    const trie = new PrefixTrie(added);
    const ranges = added
      .filter((count) => trie.of(count.prefix)[0] === count)
      .map(({ prefix }) => toKeyRange(latin1ToBytes(prefix), prefixEnd(latin1ToBytes(prefix))))
      .sort((a, b) => (a.start < b.start ? -1 : 1));
    const visitor = (key: string, { liveBytes }: { readonly liveBytes: number }): void => {
      if (liveBytes > 0) addKey(trie.of(key), liveBytes);
    };
    const reader = {
      get cancelled() {
        return pins.isClosing;
      },
    };
    const scanned = visitKeySizes(this.#state, { ranges, visitor }, reader);
    if (scanned instanceof Promise) await scanned;
    for (const count of added) count.scan = undefined;
  }
}

/** Adds a key with a record of this size to the counts. */
export function addKey(counts: readonly LiveCount[], bytes: number): void {
  for (const count of counts) {
    count.keys++;
    count.bytes += bytes;
  }
}

const found = emptyRevision();

interface Node<Value> {
  /** By the next byte. */
  readonly children: (Node<Value> | undefined)[];
  /** The values of this prefix and of all shorter ones. */
  values: readonly Value[];
}

/** Finds the prefixes that a key begins with. A lookup allocates nothing. */
class PrefixTrie<Value extends { readonly prefix: string }> {
  readonly #root: Node<Value> = { children: [], values: [] };

  /** @param values their prefixes are distinct latin1 strings */
  constructor(values: readonly Value[]) {
    for (const value of values.toSorted((a, b) => a.prefix.length - b.prefix.length)) {
      let node = this.#root;
      for (const character of value.prefix) {
        node = node.children[character.charCodeAt(0)] ??= { children: [], values: node.values };
      }
      node.values = [...node.values, value];
    }
  }

  /** The values whose prefixes the key begins with, the shortest prefix first. */
  of(key: Uint8Array | string): readonly Value[] {
    let node = this.#root;
    for (let i = 0; i < key.length; i++) {
      const child = node.children[typeof key === "string" ? key.charCodeAt(i) : key[i]!];
      if (child === undefined) break;
      node = child;
    }
    return node.values;
  }
}
