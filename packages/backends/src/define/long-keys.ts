import { createHash } from "node:crypto";
import { asBuffer, compareBytes } from "@kvorum/base";
import type { Op } from "../port/port.ts";
import { KEY_BYTES_MAX } from "../shared/limits.ts";
import type { Scannable, Store, StoredEntry, StoredRange } from "./definition.ts";

const HASH_BYTES = 32;

/**
 * Encodes keys for a library whose key limit is below the port's. A long key is stored under its
 * head (a prefix) plus a hash, and the full key goes in front of the value:
 *
 *     up to the length of a head:  key                  -> value
 *     longer:                      head | SHA-256 (32)  -> key length (4, LE) | key | value
 *
 * Heads keep their order. Keys that share a head are stored in hash order, so a scan sorts each
 * such group in memory.
 */
class KeyCodec {
  readonly #headBytes: number;

  constructor(keyBytesMax: number) {
    this.#headBytes = keyBytesMax - HASH_BYTES;
  }

  isLong(key: Uint8Array): boolean {
    return key.length > this.#headBytes;
  }

  storedKey(key: Buffer): Buffer {
    if (!this.isLong(key)) return key;
    return Buffer.concat([this.headOf(key), createHash("sha256").update(key).digest()]);
  }

  headOf(key: Uint8Array): Uint8Array {
    return key.subarray(0, this.#headBytes);
  }

  storedOp(op: Op): Op {
    const { bucket, key, value } = op;
    if (!this.isLong(key)) return op;
    const stored = this.storedKey(asBuffer(key));
    if (value === undefined) return { bucket, key: stored, value };
    const length = Buffer.alloc(4);
    length.writeUInt32LE(key.length);
    return { bucket, key: stored, value: Buffer.concat([length, key, value]) };
  }

  /** Reverses `storedOp`. A malformed entry is returned unchanged, and then fails its checksum. */
  split([key, value]: StoredEntry): StoredEntry {
    const end = value.length < 4 ? value.length + 1 : 4 + asBuffer(value).readUInt32LE(0);
    return end > value.length ? [key, value] : [value.subarray(4, end), value.subarray(end)];
  }

  /**
   * Widens a long bound to cover all keys that share its head. A short bound is unchanged. The end
   * is no longer than a stored key, so it leaves out the hash of all ones, which no key has.
   */
  storedRange({ start, end }: StoredRange): StoredRange {
    return {
      start: this.isLong(start) ? Buffer.concat([this.headOf(start), Buffer.alloc(1)]) : start,
      end: this.isLong(end)
        ? Buffer.concat([this.headOf(end), Buffer.alloc(HASH_BYTES, 0xff)])
        : end,
    };
  }
}

/** Restores the full keys of a scan's records, and sorts the records by them. */
class OrderedGroups {
  readonly #codec: KeyCodec;
  readonly #range: StoredRange;
  #group: StoredEntry[] = [];

  constructor(codec: KeyCodec, range: StoredRange) {
    this.#codec = codec;
    this.#range = range;
  }

  /** Takes the next stored record, and returns the records whose order is now final. */
  take(entry: StoredEntry): readonly StoredEntry[] {
    if (!this.#codec.isLong(entry[0])) {
      return this.#group.length === 0 ? [entry] : [...this.rest(), entry];
    }
    const full = this.#codec.split(entry);
    const [last] = this.#group;
    const sharesHead =
      last !== undefined &&
      compareBytes(this.#codec.headOf(last[0]), this.#codec.headOf(full[0])) === 0;
    const before = sharesHead ? [] : this.rest();
    this.#group.push(full);
    return before;
  }

  rest(): readonly StoredEntry[] {
    const { start, end } = this.#range;
    const group = this.#group.sort(([left], [right]) => compareBytes(left, right));
    this.#group = [];
    return group.filter(([key]) => compareBytes(key, start) >= 0 && compareBytes(key, end) < 0);
  }
}

function* inOrder(records: Iterable<StoredEntry>, groups: OrderedGroups): Iterable<StoredEntry> {
  for (const entry of records) yield* groups.take(entry);
  yield* groups.rest();
}

async function* inOrderLater(
  records: AsyncIterable<StoredEntry>,
  groups: OrderedGroups,
): AsyncIterable<StoredEntry> {
  for await (const entry of records) yield* groups.take(entry);
  yield* groups.rest();
}

/** Wraps a store so that it accepts keys of any length that the port allows. */
export function withLongKeys(store: Store, keyBytesMax = KEY_BYTES_MAX): Store {
  if (keyBytesMax >= KEY_BYTES_MAX) return store;
  const codec = new KeyCodec(keyBytesMax);
  const scanOf =
    (source: Scannable): Scannable["scan"] =>
    (bucket, range) => {
      const records = source.scan(bucket, codec.storedRange(range));
      const groups = new OrderedGroups(codec, range);
      return Symbol.iterator in records ? inOrder(records, groups) : inOrderLater(records, groups);
    };
  return {
    get(bucket, key) {
      const stored = store.get(bucket, codec.storedKey(key));
      return stored && codec.isLong(key) ? codec.split([key, stored])[1] : stored;
    },
    write: (ops) =>
      store.write(
        ops.some(({ key }) => codec.isLong(key)) ? ops.map((op) => codec.storedOp(op)) : ops,
      ),
    scan: scanOf(store),
    ...(store.afterWrite && { afterWrite: () => store.afterWrite!() }),
    ...(store.prefetch && {
      prefetch: (bucket, keys) =>
        store.prefetch!(
          bucket,
          keys.map((key) => codec.storedKey(key)),
        ),
    }),
    ...(store.stat && { stat: () => store.stat!() }),
    ...(store.counters && { counters: () => store.counters!() }),
    ...(store.compact && { compact: (request) => store.compact!(request) }),
    ...(store.view && {
      async view() {
        const moment = await store.view!();
        return { scan: scanOf(moment), close: () => moment.close?.() };
      },
    }),
    ...(store.copy && { copy: (directory: string) => store.copy!(directory) }),
    ...(store.isWhole && { isWhole: (path: string) => store.isWhole!(path) }),
    ...(store.close && { close: () => store.close!() }),
  };
}
