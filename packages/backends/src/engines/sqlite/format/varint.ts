/**
 * Reads SQLite's big-endian base-128 varint at `at` (LevelDB's is little-endian). NaN if it has
 * more than `digitsMax` digits, by default those of a size.
 */
export function readVarint(bytes: Uint8Array, at: number, digitsMax = SIZE_DIGITS_MAX): number {
  let value = 0;
  for (let i = at; i < at + digitsMax; i++) {
    const byte = bytes[i]!;
    if (byte < 0x80) return value * 128 + byte;
    value = value * 128 + (byte & 0x7f);
  }
  return Number.NaN;
}

/** How many bytes a number takes: SQLite writes no leading zeros. */
export function varintBytes(value: number): number {
  let bytes = 1;
  for (let left = value; left >= 128; left /= 128) bytes++;
  return bytes;
}

/** Source: five digits make 2^35, and SQLite stores at most 2^31 bytes in a record. */
const SIZE_DIGITS_MAX = 5;

/** The most varint digits of an id: seven reach 2^49, which takes a store centuries. */
export const ID_DIGITS_MAX = 7;
