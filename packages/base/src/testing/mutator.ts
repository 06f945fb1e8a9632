import { createPrng, type Prng } from "../prng.ts";
import { varintEnd, varintSize64, varintValue64, writeVarint64 } from "../varint.ts";

/** Limits of integer types, of varints and of doubles are near these powers of two. */
const BOUNDARY_BITS = [0, 1, 3, 7, 8, 14, 15, 16, 20, 24, 26, 28, 29, 30, 31, 32, 48, 53, 63, 64];
/** The longest that a mutation makes a run of repeated bytes. */
const REPEATED_BYTES_MAX = 512 * 1024;

/** An integer of fixed width within a buffer. */
export interface IntegerField {
  readonly at: number;
  readonly bytes: number;
  readonly isBigEndian?: boolean;
}

/** A seeded source of choices, and of mutations that aim at lengths, counts and nesting. */
export class Mutator implements Prng {
  readonly float: Prng["float"];
  readonly below: Prng["below"];

  constructor(seed: number) {
    ({ float: this.float, below: this.below } = createPrng(seed));
  }

  oneIn(times: number): boolean {
    return this.below(times) === 0;
  }

  pick<Item>(items: readonly Item[]): Item {
    return items[this.below(items.length)]!;
  }

  /** Fewer than `bound` items. */
  some<Item>(bound: number, make: () => Item): Item[] {
    return Array.from({ length: this.below(bound) }, make);
  }

  /** Fewer than `bound` random bytes. */
  noise(bound: number): Buffer {
    return Buffer.from(this.some(bound, () => this.below(256)));
  }

  /** How often to repeat or nest: mostly a few times, rarely enough to overflow the stack. */
  repeats(): number {
    if (this.oneIn(40)) return this.pick([5_000, 20_000, 200_000]);
    return 1 + this.below(this.oneIn(4) ? 1_200 : 5);
  }

  /** An unsigned 64-bit number: near `valid`, small, or near a power of two. */
  integer(valid = 0n): bigint {
    const bases = [valid, valid, BigInt(this.below(300)), 1n << BigInt(this.pick(BOUNDARY_BITS))];
    const base = this.oneIn(3) ? bases[3]! : this.pick(bases);
    return BigInt.asUintN(64, base + BigInt(this.below(5) - 2));
  }

  /** Replaces an integer in place. A field that leaves the buffer is ignored. */
  overwrite(buffer: Buffer, { at, bytes, isBigEndian = false }: IntegerField): void {
    if (at + bytes > buffer.length) return;
    const field = buffer.subarray(at, at + bytes);
    const wide = Buffer.alloc(8);
    (isBigEndian ? field.reverse() : field).copy(wide);
    wide.writeBigUInt64LE(this.integer(wide.readBigUInt64LE()));
    wide.copy(field);
    if (isBigEndian) field.reverse();
  }

  /** A copy with one change that knows nothing of the format. */
  bytes(valid: Uint8Array): Buffer {
    const copy = Buffer.from(valid);
    const at = this.below(copy.length + 1);
    const end = Math.min(copy.length, at + 1 + this.below(16));
    const spliced = (middle: Buffer) =>
      Buffer.concat([copy.subarray(0, at), middle, copy.subarray(end)]);
    switch (this.below(7)) {
      case 0:
        return copy.subarray(0, at);
      case 1:
        return spliced(this.noise(12));
      case 2:
        return spliced(this.repeated(copy.subarray(at, end)));
      case 3:
      case 4:
        this.overwrite(copy, { at, bytes: this.pick([1, 2, 4, 8]), isBigEndian: this.oneIn(2) });
        return copy;
      default:
        if (at < copy.length) copy[at]! ^= 1 << this.below(8);
        return copy;
    }
  }

  repeated(unit: Buffer): Buffer {
    if (unit.length === 0) return unit;
    const timesMax = Math.ceil(REPEATED_BYTES_MAX / unit.length);
    return Buffer.alloc(unit.length * Math.min(this.repeats(), timesMax), unit);
  }

  /** The bytes, cut as a socket may deliver them. */
  chunks(bytes: Buffer): Buffer[] {
    const lengthMax = Math.max(bytes.length >> 6, this.pick([3, 40, 2_000, 65_536]));
    const chunks: Buffer[] = [];
    for (let at = 0; at < bytes.length; at += chunks.at(-1)!.length) {
      chunks.push(bytes.subarray(at, at + 1 + this.below(lengthMax)));
    }
    return chunks;
  }

  /** A protobuf message with one field changed, at any depth. The enclosing lengths are right. */
  protobuf(valid: Uint8Array): Buffer {
    const fields = fieldsOf(Buffer.from(valid));
    if (fields.length === 0 || this.oneIn(10)) return this.bytes(valid);
    const changed = this.pick(fields);
    return Buffer.concat(
      fields.map((field) => (field === changed ? this.#field(field) : field.whole)),
    );
  }

  #field({ tag, content, whole }: ProtobufField): Buffer {
    const isDelimited = (tag & 7n) === 2n;
    const typed = (wireType: number) => varint((tag & ~7n) | BigInt(wireType));
    const delimited = (bytes: Buffer) => Buffer.concat([typed(2), varint(bytes.length), bytes]);
    if (this.below(5) < 3) {
      if (isDelimited) return delimited(this.protobuf(content));
      const value = varintValue64(content, 0, content.length);
      return Buffer.concat([varint(tag), varint(this.integer(value))]);
    }
    switch (this.below(7)) {
      case 0:
        return Buffer.alloc(0);
      case 1:
        return this.repeated(whole);
      case 2:
        return Buffer.concat([typed(this.below(8)), content]);
      case 3:
        return Buffer.concat([typed(2), varint(this.integer(BigInt(content.length))), content]);
      case 4:
        // A packed list.
        return delimited(this.repeated(this.oneIn(2) ? content : varint(1)));
      case 5: {
        const starts = this.repeated(typed(3));
        return Buffer.concat([starts, whole, Buffer.alloc(starts.length, typed(4))]);
      }
      default:
        return Buffer.concat([varint(this.below(128)), whole.subarray(1)]);
    }
  }

  /** A copy of parsed JSON with one value changed, at any depth. */
  json(valid: unknown): unknown {
    if (typeof valid === "object" && valid !== null && !this.oneIn(12)) {
      const entries = Object.entries(valid);
      // By the values that each holds, or nested ones would hardly ever change.
      const at = this.pick(entries.flatMap(([, value], i) => Array(valuesIn(value)).fill(i))) ?? 0;
      const [entry] = entries.splice(at, 1);
      if (entry !== undefined && !this.oneIn(12)) {
        entries.splice(at, 0, [entry[0], this.json(entry[1])]);
        if (this.oneIn(12)) entries.splice(this.below(entries.length), 0, entry);
      }
      return Array.isArray(valid) ? entries.map(([, value]) => value) : Object.fromEntries(entries);
    }
    if (Number.isInteger(valid) && !this.oneIn(4)) {
      return Number(this.integer(BigInt(valid as number)));
    }
    return this.pick([null, true, -1, 0.5, 1e300, "", "x", "-1", "1.5", "0x10", [], {}, [valid]]);
  }
}

function valuesIn(json: unknown): number {
  if (typeof json !== "object" || json === null) return 1;
  return Object.values(json).reduce((sum: number, value) => sum + valuesIn(value), 1);
}

export function varint(value: number | bigint): Buffer {
  const bytes = Buffer.alloc(varintSize64(BigInt(value)));
  writeVarint64(bytes, 0, BigInt(value));
  return bytes;
}

interface ProtobufField {
  readonly tag: bigint;
  /** A varint's bytes, or what follows a length. */
  readonly content: Buffer;
  readonly whole: Buffer;
}

/** Empty unless the bytes are a short message of varints and length-delimited fields. */
function fieldsOf(bytes: Buffer): ProtobufField[] {
  const fields: ProtobufField[] = [];
  for (let at = 0; at < bytes.length;) {
    const tagEnd = varintEnd(bytes, at, bytes.length);
    const valueEnd = tagEnd < 0 ? -1 : varintEnd(bytes, tagEnd, bytes.length);
    if (valueEnd < 0 || fields.length > 100) return [];
    const tag = varintValue64(bytes, at, tagEnd);
    const isDelimited = (tag & 7n) === 2n;
    const end = valueEnd + (isDelimited ? Number(varintValue64(bytes, tagEnd, valueEnd)) : 0);
    if (end > bytes.length || (!isDelimited && (tag & 7n) !== 0n)) return [];
    const content = bytes.subarray(isDelimited ? valueEnd : tagEnd, end);
    fields.push({ tag, content, whole: bytes.subarray(at, end) });
    at = end;
  }
  return fields;
}
