import { type Crc32c, loadCrc32c } from "../node/load-crc32c.ts";

/**
 * Native CRC-32C. It has its own entry point, so that the client loads no native library. It is
 * loaded at import, so that a later call can't fail for lack of a file descriptor.
 */
export const crc32c: Crc32c = loadCrc32c();

/**
 * Below this length the table in JavaScript is faster than the native function. That takes 130 ns
 * for a view and a call, plus next to nothing a byte; the table takes 1 ns a byte.
 */
const NATIVE_BYTES_MIN = 128;

/**
 * Continues `crc` over `bytes[start, end)`, as Go's crc32.Update. Unlike `crc32c`, it is quick for
 * short inputs too.
 */
export function extendCrc32c(
  bytes: Uint8Array,
  crc: number,
  start = 0,
  end = bytes.length,
): number {
  if (end - start >= NATIVE_BYTES_MIN) {
    return crc32c(end - start === bytes.length ? bytes : bytes.subarray(start, end), crc);
  }
  let state = ~crc;
  for (let i = start; i < end; i++) state = (state >>> 8) ^ TABLE[(state ^ bytes[i]!) & 0xff]!;
  return ~state >>> 0;
}

const REFLECTED_POLYNOMIAL = 0x82f63b78;

const TABLE = Int32Array.from({ length: 256 }, (_, byte) => {
  let state = byte;
  for (let bit = 0; bit < 8; bit++) {
    state = (state & 1) === 1 ? (state >>> 1) ^ REFLECTED_POLYNOMIAL : state >>> 1;
  }
  return state;
});
