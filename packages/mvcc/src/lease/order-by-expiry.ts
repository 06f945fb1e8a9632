import { type Lease, secondsLeft } from "./lease.ts";
import { leaseLimits } from "./limits.ts";

const MS_PER_SECOND = 1_000;

/**
 * Gives each lease its expiry, counted from `fromMs` and spread out if there are many, and returns
 * the leases and their expiries in that order, for the expiry queue. Leases are many and their TTLs
 * few, so this is a counting sort: comparing a million leases takes longer than an election
 * time-out.
 */
export function orderByExpiry(
  leases: readonly Lease[],
  fromMs: number,
): { readonly sorted: Lease[]; readonly timesMs: number[] } {
  const groups = new Map<number, { count: number; nextPlace: number }>();
  for (let i = 0; i < leases.length; i++) {
    const seconds = secondsLeft(leases[i]!);
    groups.getOrInsert(seconds, { count: 0, nextPlace: 0 }).count++;
  }
  const timesMs = new Array<number>(leases.length);
  let end = 0;
  for (const seconds of Float64Array.from(groups.keys()).sort()) {
    const group = groups.get(seconds)!;
    group.nextPlace = end;
    end += group.count;
    timesMs.fill(fromMs + seconds * MS_PER_SECOND, group.nextPlace, end);
  }
  if (leases.length >= leaseLimits.spreadFrom) spreadExpiries(timesMs);
  const sorted = new Array<Lease>(leases.length);
  // Creation order is memory order, and is twice as fast to walk as the sorted order.
  for (let i = 0; i < leases.length; i++) {
    const lease = leases[i]!;
    const index = groups.get(secondsLeft(lease))!.nextPlace++;
    sorted[index] = lease;
    lease.expiryMs = timesMs[index]!;
    lease.queuedMs = lease.expiryMs;
    lease.checkpointMs = Number.POSITIVE_INFINITY;
  }
  return { sorted, timesMs };
}

const WINDOW_MS = 1_000;

/**
 * Delays expiries so that at most `expiriesPerSecondMax` fall into any second: each lease expires
 * at least a second after the lease that many places before it. No expiry is moved earlier.
 * @param timesMs the expiries in ascending order, which is preserved
 */
function spreadExpiries(timesMs: number[]): void {
  const { expiriesPerSecondMax } = leaseLimits;
  for (let i = expiriesPerSecondMax; i < timesMs.length; i++) {
    const earliestMs = timesMs[i - expiriesPerSecondMax]! + WINDOW_MS;
    if (timesMs[i]! < earliestMs) timesMs[i] = earliestMs;
  }
}
