import type { LeaseId } from "@kvorum/base";
import { SteppedSort } from "../read/stepped-sort.js";
import type { Lease } from "./lease.js";
import { leaseLimits } from "./limits.js";

/**
 * Yields the ids of the leases in short lists, earliest expiry first. The lists are empty until the
 * sort is done. The caller may let other work run between any two.
 */
export function* listByExpiry(leases: readonly Lease[]): Generator<LeaseId[], void> {
  const { listedPerStepMax: stepCount } = leaseLimits;
  // The sort needs a copy, since a renewal changes an expiry.
  const expiriesMs = new Float64Array(leases.length);
  for (let i = 0; i < leases.length; i++) {
    if (i > 0 && i % stepCount === 0) yield [];
    expiriesMs[i] = leases[i]!.expiryMs;
  }
  // On a follower every expiry is Infinity, and the difference of two is NaN.
  const byExpiry = (left: number, right: number) => expiriesMs[left]! - expiriesMs[right]! || 0;
  const sort = new SteppedSort(leases.length, byExpiry);
  while (!sort.step(stepCount)) yield [];
  for (let at = 0; at < leases.length; at += stepCount) {
    yield Array.from(sort.items.subarray(at, at + stepCount), (i) => leases[i]!.id);
  }
}
