import { asBuffer, varintEnd, varintValue64 } from "@kvorum/base";

/** A message that breaks the protobuf encoding. */
export class WireError extends Error {
  override readonly name = "WireError";
}

/** Field 1 as a varint; fields are counted from 1. */
const FIRST_TAG = 8;
const GROUP_START = 3;
const GROUP_END = 4;
const TWO_28 = 2 ** 28;
const TWO_35 = 2 ** 35;
const TWO_36 = 2 ** 36;

/**
 * Reads protobuf's wire format from a buffer without copying: the hot messages' counterpart of the
 * generated decoders. The bytes it returns are views of the input.
 * Source: https://protobuf.dev/programming-guides/encoding
 */
export class WireReader {
  readonly buffer: Buffer;
  position: number;
  readonly end: number;
  /**
   * Why a client's message is refused even though it was readable so far. Usually because Go's
   * decoder refuses it: a client's bytes may enter the log unchanged, and such an entry would crash
   * an etcd member.
   */
  flaw: string | undefined = undefined;
  /**
   * False once the reader has seen something that etcd's encoder never writes, and that etcd's
   * releases may read differently.
   */
  isCanonical = true;
  /** Whether a nested transaction is decoded each time it is used, and not kept. */
  defersNested = false;
  /**
   * Whether a field that overruns its message throws at once. What follows it was never counted by
   * `hasMoreItems`, which steps from length to length.
   */
  isStrict = false;

  constructor(bytes: Uint8Array, position = 0, end = bytes.length) {
    this.buffer = asBuffer(bytes);
    this.position = position;
    this.end = end;
  }

  /** Field number and wire type together, or 0 at the end. */
  tag(): number {
    if (this.position >= this.end) return 0;
    const tag = this.#unsigned32();
    if (tag < FIRST_TAG) throw new WireError(`illegal tag ${tag} before byte ${this.position}`);
    return tag;
  }

  /** A varint whose low 32 bits matter: enums, booleans. Unsigned. */
  varint32(): number {
    const buffer = this.buffer;
    let byte = buffer[this.position++]!;
    if (byte < 0x80) return this.#inside(byte);
    let value = byte & 0x7f;
    for (let shift = 7; shift < 70; shift += 7) {
      byte = buffer[this.position++]!;
      if (shift < 32) value |= (byte & 0x7f) << shift;
      if (shift === 63) this.#checkTenthByte();
      if (byte < 0x80) return this.#inside(value >>> 0);
    }
    throw new WireError(`varint longer than 10 bytes before byte ${this.position}`);
  }

  /** An int64 as a number, saturated at ±(2^53 - 1) as `readNumber` does. */
  int64(): number {
    const buffer = this.buffer;
    let byte = buffer[this.position++]!;
    if (byte < 0x80) return this.#inside(byte);
    let low = byte & 0x7f;
    let shift = 7;
    for (; shift < 28; shift += 7) {
      byte = buffer[this.position++]!;
      low |= (byte & 0x7f) << shift;
      if (byte < 0x80) return this.#inside(low);
    }
    let high = 0;
    for (let factor = 1; shift < 70; shift += 7, factor *= 128) {
      byte = buffer[this.position++]!;
      high += (byte & 0x7f) * factor;
      if (shift === 63) this.#checkTenthByte();
      if (byte < 0x80) return this.#inside(saturate(low, high % TWO_36));
    }
    throw new WireError(`varint longer than 10 bytes before byte ${this.position}`);
  }

  /** An uint64 that has to be exact as a number, such as a term or an index: below 2^53 - 1. */
  exact(): number {
    const value = this.int64();
    if (value >= 0 && value < Number.MAX_SAFE_INTEGER) return value;
    throw new WireError("number above 2^53 - 2");
  }

  /** A 64-bit number in full; signed. */
  bigint64(): bigint {
    return BigInt.asIntN(64, this.uint64());
  }

  /** A 64-bit number in full; unsigned, as ids are. */
  uint64(): bigint {
    const start = this.position;
    this.#skipVarint();
    return varintValue64(this.buffer, start, this.position);
  }

  bool(): boolean {
    return this.int64() !== 0;
  }

  /** Reads a field's length and returns the content's end. `position` is left at its start. */
  delimited(): number {
    const length = this.#unsigned32();
    const end = this.position + length;
    if (end > this.end) {
      throw new WireError(
        `field of ${length} bytes at byte ${this.position} reaches beyond the message's end`,
      );
    }
    return end;
  }

  bytes(): Buffer {
    const end = this.delimited();
    if (end === this.position) this.isCanonical = false;
    const bytes = this.buffer.subarray(this.position, end);
    this.position = end;
    return bytes;
  }

  utf8(): string {
    return this.bytes().toString("utf8");
  }

  /** Steps over a field that the reader doesn't know. */
  skipField(tag: number): void {
    this.isCanonical = false;
    switch (tag & 7) {
      case 0:
        this.#skipVarint();
        return;
      case 1:
        this.position += 8;
        break;
      case 2:
        this.position = this.delimited();
        return;
      case GROUP_START:
        this.flaw = `field ${tag >>> 3} is a group, which proto3 does not have`;
        this.skipGroup();
        return;
      case 5:
        this.position += 4;
        break;
      default:
        throw new WireError(`wire type ${tag & 7} of field ${tag >>> 3} is not one of proto3's`);
    }
    this.#inside(0);
  }

  /** Call after reading the fields of a nested message that ends at `end`. */
  leave(end: number): void {
    if (this.position === end) return;
    this.flaw = `a field reaches beyond its message's end at byte ${end}`;
    if (this.isStrict) throw new WireError(this.flaw);
  }

  /**
   * Skips a group whose start tag has been read. Groups are a proto2 feature. etcd keeps them as
   * unknown fields, byte for byte, at any depth and with tags of any length. Field numbers are not
   * checked.
   * @throws WireError if the group has no end
   */
  skipGroup(): void {
    for (let depth = 1; depth > 0;) {
      if (this.position >= this.end) throw new WireError("message ends within a group");
      const tag = this.varint32();
      if ((tag & 7) === GROUP_START) depth++;
      else if ((tag & 7) === GROUP_END) depth--;
      else this.skipField(tag);
    }
  }

  /** A tag or a length. */
  #unsigned32(): number {
    const start = this.position;
    const value = this.varint32();
    if (this.position - start > 4 && varintValue64(this.buffer, start, this.position) >> 32n > 0n) {
      this.flaw = `tag or length of more than 32 bits at byte ${start}`;
    }
    return value;
  }

  #skipVarint(): void {
    const start = this.position;
    const end = varintEnd(this.buffer, start, this.end);
    if (end < 0) throw new WireError(`no varint of at most 10 bytes at byte ${start}`);
    this.position = end;
    if (end - start === 10) this.#checkTenthByte();
  }

  #checkTenthByte(): void {
    if (this.buffer[this.position - 1]! <= 1) return;
    this.flaw = `varint of more than 64 bits before byte ${this.position}`;
  }

  #inside<Value>(value: Value): Value {
    if (this.position > this.end) throw new WireError("message ends within a field");
    return value;
  }
}

/** `high` holds bits 28 to 63, as an unsigned number. */
function saturate(low: number, high: number): number {
  const signed = high >= TWO_35 ? high - TWO_36 : high;
  const value = low + signed * TWO_28;
  if (value > Number.MAX_SAFE_INTEGER) return Number.MAX_SAFE_INTEGER;
  if (value < Number.MIN_SAFE_INTEGER) return Number.MIN_SAFE_INTEGER;
  return value;
}
