import type { LeaseId } from "@kvorum/base";

/**
 * Renews many leases in one request. Only Kvorum members serve this path; others respond with 404.
 * The request holds the lease ids and the response each lease's TTL in seconds, all as signed
 * 64-bit big-endian integers. A TTL of 0 means that the lease was not renewed: retry it at /leases.
 */
export const RENEWALS_PATH = "/leases/renewals";

const NUMBER_BYTES = 8;

export function encodeNumbers(numbers: readonly (LeaseId | number)[]): Buffer {
  const bytes = Buffer.allocUnsafe(numbers.length * NUMBER_BYTES);
  for (const [i, each] of numbers.entries()) bytes.writeBigInt64BE(BigInt(each), i * NUMBER_BYTES);
  return bytes;
}

/** @throws RangeError when the last one is not whole */
export function decodeNumbers(bytes: Buffer): bigint[] {
  const length = Math.ceil(bytes.length / NUMBER_BYTES);
  return Array.from({ length }, (_, i) => bytes.readBigInt64BE(i * NUMBER_BYTES));
}
