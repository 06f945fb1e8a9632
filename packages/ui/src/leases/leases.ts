import { type Bytes, bytesFromBase64 } from "../api/bytes.ts";
import { CallError, Code, callErrorOf } from "../api/call-error.ts";
import type { CallOptions, Gateway } from "../api/gateway.ts";
import type { LeaseTimeToLiveResponse } from "../api/messages.ts";

export interface Lease {
  /** Decimal digits. */
  readonly id: string;
  /** Negative if the lease has expired or never existed. */
  readonly remainingSeconds: number;
  readonly grantedSeconds: number;
  /** Sorted; undefined if the user may not read all of them. */
  readonly keys: readonly Bytes[] | undefined;
}

/** The ids of all leases, in ascending order. @throws CallError */
export async function listLeases(
  gateway: Pick<Gateway, "call">,
  options: CallOptions,
): Promise<string[]> {
  const response = await gateway.call<{ leases?: { ID: string }[] }>("lease/leases", {}, options);
  const ids = (response.leases ?? []).map(({ ID }) => BigInt(ID));
  return ids.sort((a, b) => (a < b ? -1 : 1)).map(String);
}

/** @throws CallError */
export async function readLease(
  gateway: Pick<Gateway, "call">,
  id: string,
  options: CallOptions,
): Promise<Lease> {
  const read = async (keys: boolean): Promise<Lease> => {
    const request = { ID: id, keys };
    const lease = await gateway.call<LeaseTimeToLiveResponse>("lease/timetolive", request, options);
    return {
      id,
      remainingSeconds: Number(lease.TTL ?? 0),
      grantedSeconds: Number(lease.grantedTTL ?? 0),
      keys: keys ? (lease.keys ?? []).map(bytesFromBase64).sort() : undefined,
    };
  };
  return read(true).catch((error: unknown) => {
    if (callErrorOf(error).code !== Code.permissionDenied) throw error;
    return read(false);
  });
}

/** Whether a lease still exists. @throws CallError */
export async function hasLease(
  gateway: Pick<Gateway, "call">,
  id: string,
  options: CallOptions = {},
): Promise<boolean> {
  const lease = await gateway.call<LeaseTimeToLiveResponse>(
    "lease/timetolive",
    { ID: id },
    options,
  );
  return Number(lease.TTL ?? 0) >= 0;
}

/** The API's decimal id for one in hex, as kvorumctl prints it. @throws CallError */
export function parseLeaseId(hex: string): string {
  if (/^[0-9a-f]{1,16}$/i.test(hex)) return String(BigInt.asIntN(64, BigInt(`0x${hex}`)));
  throw new CallError(Code.invalidArgument, `"${hex}" is not a lease id of up to 16 hex digits`);
}
