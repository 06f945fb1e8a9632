import { noise } from "@kvorum/conformance";

/** Hexadecimal digits, which zstd halves and Snappy can't shorten. */
export function textOf(length: number, seed: number): Buffer {
  return Buffer.from(noise(Math.ceil(length / 2), seed).toString("hex")).subarray(0, length);
}
