// The generated codecs read and write 64-bit fields that are numbers through these functions. The
// library goes through a bigint for each, which small values don't need.
import type { BinaryReader, BinaryWriter } from "@bufbuild/protobuf/wire";

type WireType = "int64" | "uint64";

/** A varint of up to this many bytes has at most 28 bits, so `uint32` reads it exactly. */
const SHORT_VARINT_BYTES = 4;

/**
 * Reads a 64-bit field as a number, saturated at ±(2^53 - 1). Clients send MaxInt64 to mean "no
 * bound" for limits, revisions and versions; every comparison with a real one keeps its outcome.
 */
export function readNumber(reader: BinaryReader, type: WireType): number {
  const start = reader.pos;
  const short = reader.uint32();
  if (reader.pos - start <= SHORT_VARINT_BYTES) return short;
  reader.pos = start;
  const number = Number(reader[type]());
  return Math.min(Math.max(number, Number.MIN_SAFE_INTEGER), Number.MAX_SAFE_INTEGER);
}

/** @throws Error if `value` is no integer, or is out of the type's range */
export function writeNumber(writer: BinaryWriter, type: WireType, value: number): void {
  if (Number.isInteger(value) && value >= 0 && value < 2 ** 32) writer.uint32(value);
  else writer[type](BigInt(value));
}
