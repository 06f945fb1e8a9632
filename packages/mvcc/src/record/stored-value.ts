// Reads the values of the small buckets. One that can't be read is corruption, like a lost record.
import { asBuffer, messageOf } from "@kvorum/base";
import { lossError } from "../error.ts";

/**
 * Returns a stored value that has at least `bytesMin` bytes.
 * @param name the bucket and key, for the message
 * @throws MvccError "LOST"
 */
export function requireBytes(value: Uint8Array, bytesMin: number, name: string): Uint8Array {
  if (value.length >= bytesMin) return value;
  throw lossError(`the stored ${name} is corrupt: it has ${value.length} bytes, not ${bytesMin}`);
}

/**
 * The big-endian number in the first eight bytes of a stored value; 0 if there is no value.
 * @throws MvccError "LOST" if it is too short, or no safe integer
 */
export function storedNumber(value: Uint8Array | undefined, name: string): number {
  if (value === undefined) return 0;
  const number = asBuffer(requireBytes(value, 8, name)).readBigUInt64BE(0);
  if (number <= Number.MAX_SAFE_INTEGER) return Number(number);
  throw lossError(`the stored ${name} is corrupt: ${number} is no safe integer`);
}

/** Runs the decoder of a stored message or JSON text. @throws MvccError "LOST" if it fails */
export function decodeStored<Value>(name: string, decode: () => Value): Value {
  try {
    return decode();
  } catch (cause) {
    throw lossError(`the stored ${name} is corrupt: ${messageOf(cause)}`, { cause });
  }
}
