import { createPrng, latin1ToBytes, varintEnd, varintValue } from "@kvorum/base";
import { BYTES_PER_REQUEST, PREFIX_SEGMENTS_MAX } from "@kvorum/base/keyspace";
import { trafficLimits } from "./limits.ts";
import type { Row, TopTable } from "./top-table.ts";

const SLASH = 0x2f;
/** A power of two, and enough for a full table to have few collisions. */
const CACHE_SLOTS = 4_096;

/**
 * Finds the row for the prefix of a request's key, without decoding the request. A prefix that was
 * seen recently is found by its hash, so the usual request allocates nothing.
 */
export class PrefixFinder {
  /** How many requests the row that `find` returned last stands for. */
  scale = 1;
  readonly #cache = new Array<Row | undefined>(CACHE_SLOTS).fill(undefined);
  readonly #prng = createPrng(1);
  /** The content of the field that `#enter` found last. */
  #start = 0;
  #end = 0;

  /**
   * @param message any bytes; they have not been validated yet
   * @returns undefined if the request has no key, or is not in the sample
   */
  find(table: TopTable, message: Buffer, keyTags: readonly (readonly number[])[]): Row | undefined {
    if (!this.#findKey(message, keyTags)) return undefined;
    const start = this.#start;
    const end = prefixEnd(message, start, this.#end);
    let hash = 0;
    for (let at = start; at < end; at++) hash = (Math.imul(hash, 31) + message[at]!) | 0;
    const slot = (hash ^ (hash >>> 12)) & (CACHE_SLOTS - 1);
    const cached = this.#cache[slot];
    this.scale = 1;
    if (cached?.tableId === table.id && hasName(cached, message, start, end)) return cached;
    // With more prefixes than rows, adding a row for each request would cost too much.
    if (table.hasOverflowed && message.length < BYTES_PER_REQUEST) {
      if (this.#prng.below(trafficLimits.prefixSampleOneIn) !== 0) return undefined;
      this.scale = trafficLimits.prefixSampleOneIn;
    }
    const row = table.rowOf(message.toString("latin1", start, end));
    this.#cache[slot] = row;
    return row;
  }

  #findKey(message: Buffer, keyTags: readonly (readonly number[])[]): boolean {
    for (const tags of keyTags) {
      this.#start = 0;
      this.#end = message.length;
      let depth = 0;
      while (depth < tags.length && this.#enter(message, tags[depth]!)) depth++;
      if (depth === tags.length) return this.#start < this.#end;
    }
    return false;
  }

  /** Narrows the range to its first field with this tag. Gives up at any unusual encoding. */
  #enter(message: Buffer, wanted: number): boolean {
    const end = this.#end;
    for (let at = this.#start; at < end;) {
      const tag = message[at]!;
      const next = tag < 0x80 ? varintEnd(message, at + 1, end) : -1;
      const type = tag & 7;
      if (next < 0 || (type !== 0 && type !== 2)) return false;
      at = type === 0 ? next : next + varintValue(message, at + 1, next);
      if (tag !== wanted || at > end) continue;
      this.#start = next;
      this.#end = at;
      return true;
    }
    return false;
  }
}

/** The prefix of a key; both have one character per byte. */
export function prefixOf(key: string): string {
  const bytes = latin1ToBytes(key.slice(0, trafficLimits.prefixBytesMax));
  return bytes.toString("latin1", 0, prefixEnd(bytes, 0, bytes.length));
}

/** A prefix ends after the key's last slash, up to the limits. Without one it is the whole key. */
function prefixEnd(bytes: Buffer, start: number, keyEnd: number): number {
  const limit = Math.min(keyEnd, start + trafficLimits.prefixBytesMax);
  let end = limit;
  let segments = 0;
  // A leading slash ends no segment.
  for (let at = start + 1; at < limit; at++) {
    if (bytes[at] !== SLASH) continue;
    end = at + 1;
    if (++segments === PREFIX_SEGMENTS_MAX) break;
  }
  return end;
}

function hasName({ name }: Row, bytes: Buffer, start: number, end: number): boolean {
  if (name.length !== end - start) return false;
  for (let at = start; at < end; at++) if (name.charCodeAt(at - start) !== bytes[at]) return false;
  return true;
}
