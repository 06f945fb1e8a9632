import { headerRevision, ProtoScan } from "./proto-scan.ts";

const scan = new ProtoScan();

/**
 * What is wrong with the response to a transaction that must have succeeded, with so many
 * operations: `succeeded = 2`, `responses = 3` of a TxnResponse.
 */
export function txnFault(
  response: { readonly bytes: Buffer; readonly start: number; readonly end: number },
  expected: number,
): string | undefined {
  const { bytes, start, end } = response;
  if (headerRevision(bytes, start, end) < 2) {
    return "a transaction's response has no header with a revision";
  }
  let succeeded = 0;
  let responses = 0;
  scan.reset(bytes, start, end);
  while (scan.next()) {
    if (scan.field === 2) succeeded = scan.varint;
    if (scan.field === 3) responses++;
  }
  if (succeeded !== 1) return "a transaction did not succeed";
  return responses === expected
    ? undefined
    : `a transaction's reply holds ${responses} responses, not ${expected}`;
}
