import type { Bytes } from "../api/bytes.ts";

export interface ProtobufField {
  readonly number: number;
  /** Bytes of what has a length, and numbers: a 64-bit one as bigint. */
  readonly value: Bytes | bigint;
}

/** The fields of an encoded message, in order; undefined if the bytes are not a message. */
export function protobufFields(bytes: Bytes): ProtobufField[] | undefined {
  const fields: ProtobufField[] = [];
  let at = 0;
  const varint = (): bigint | undefined => {
    let value = 0n;
    for (let shift = 0n; shift < 70n; shift += 7n) {
      if (at >= bytes.length) return undefined;
      const byte = bytes.charCodeAt(at++);
      value |= BigInt(byte & 0x7f) << shift;
      if (byte < 0x80) return value;
    }
    return undefined;
  };
  while (at < bytes.length) {
    const tag = varint();
    if (tag === undefined || tag < 8n || tag >> 3n > FIELD_MAX) return undefined;
    const wireType = Number(tag & 7n);
    const number = Number(tag >> 3n);
    const length = wireType === 2 ? varint() : FIXED_BYTES[wireType];
    if (wireType === 0) {
      const value = varint();
      if (value === undefined) return undefined;
      fields.push({ number, value });
      continue;
    }
    if (length === undefined || length > BigInt(bytes.length - at)) return undefined;
    const value = bytes.slice(at, at + Number(length));
    at += value.length;
    fields.push({ number, value: wireType === 2 ? value : fixed(value) });
  }
  return fields;
}

const FIELD_MAX = 2n ** 29n - 1n;

/** Wire type -> length of a number that is not a varint. */
const FIXED_BYTES: Readonly<Record<number, bigint>> = { 1: 8n, 5: 4n };

function fixed(bytes: Bytes): bigint {
  let value = 0n;
  for (let i = bytes.length - 1; i >= 0; i--) value = (value << 8n) | BigInt(bytes.charCodeAt(i));
  return value;
}
