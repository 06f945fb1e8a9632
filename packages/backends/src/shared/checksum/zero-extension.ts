/**
 * Extends a CRC-32C `state` by any number of zero bytes, with a few table look-ups. This lets the
 * checksum of contiguous records be computed from their individual checksums. CRCs are linear: the
 * state after `a` and `b` is the state after `a`, extended by the length of `b`, XOR the state of
 * `b` alone.
 *
 * A state is a polynomial over GF(2) with x^0 in its highest bit. A zero byte multiplies it by x^8,
 * modulo the CRC polynomial. So the byte count is split into base-256 digits, and each digit is one
 * multiplication by a constant, done with a 4 KiB table. At most 1,024 tables are built, in
 * practice one or two per record length.
 */
export class ZeroExtension {
  /** Indexed by the digit's position and value. */
  readonly #tables: (Int32Array | undefined)[] = [];

  /** @param byteCount below 2^32 */
  extend(state: number, byteCount: number): number {
    let extended = state;
    for (let left = byteCount, place = 0; left > 0; left >>>= 8, place += 256) {
      const digit = left & 0xff;
      if (digit === 0) continue;
      const table = this.#tables[place + digit] ?? this.#makeTable(place, digit);
      extended =
        table[extended & 0xff]! ^
        table[256 + ((extended >>> 8) & 0xff)]! ^
        table[512 + ((extended >>> 16) & 0xff)]! ^
        table[768 + (extended >>> 24)]!;
    }
    return extended;
  }

  /** Products of one constant with each value of each byte of a state. */
  #makeTable(place: number, digit: number): Int32Array {
    const constant = zeroBytes(digit * 2 ** (place / 32));
    const table = new Int32Array(4 * 256);
    for (let byte = 0; byte < 4; byte++) {
      const at = 256 * byte;
      for (let bit = 0; bit < 8; bit++) {
        const product = multiply(1 << (8 * byte + bit), constant);
        const value = 1 << bit;
        for (let lower = 0; lower < value; lower++) {
          table[at + value + lower] = table[at + lower]! ^ product;
        }
      }
    }
    this.#tables[place + digit] = table;
    return table;
  }
}

/** x^(8 * count) */
function zeroBytes(count: number): number {
  let power = ONE;
  let square = ONE >>> 8;
  for (let left = count; left > 0; left = Math.floor(left / 2)) {
    if (left % 2 === 1) power = multiply(power, square);
    square = multiply(square, square);
  }
  return power;
}

function multiply(left: number, right: number): number {
  let product = 0;
  let shifted = right;
  for (let bit = 31; bit >= 0; bit--) {
    if (((left >>> bit) & 1) === 1) product ^= shifted;
    shifted = (shifted >>> 1) ^ ((shifted & 1) === 1 ? POLYNOMIAL : 0);
  }
  return product;
}

/** x^0 */
const ONE = 0x8000_0000 | 0;
/** The CRC-32C polynomial, with the lowest power in the highest bit. */
const POLYNOMIAL = 0x82f6_3b78 | 0;
