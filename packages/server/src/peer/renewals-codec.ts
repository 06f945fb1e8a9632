import type { LeaseId } from "@kvorum/base";

/**
 * Many renewals in one request, which only members of Kvorum serve; others answer 404. The request is the
 * ids of the leases, the answer the TTL of each in seconds: all are signed, of 64 bits, big-endian. A
 * TTL of 0 says that the lease was not renewed, and has to be asked for at /leases.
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
