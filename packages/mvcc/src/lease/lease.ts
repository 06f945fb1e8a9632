import type { LeaseId } from "@kvorum/base";

/** A lease as the lessor keeps it. Times are milliseconds of `Clock.nowMs`. */
export interface Lease {
  readonly id: LeaseId;
  /** As granted, in seconds. */
  readonly ttlSeconds: number;
  /** The last checkpoint, in seconds; 0: none since the last renewal. */
  remainingSeconds: number;
  /** Infinity on a member that isn't the primary. */
  expiryMs: number;
  /** The time of its entry in the expiry heap, at most `expiryMs`; Infinity if it has none. */
  queuedMs: number;
  /** The same in the checkpoint heap. */
  checkpointMs: number;
  isRevoked: boolean;
}

/** The time that a new primary gives it. */
export function secondsLeft(lease: Lease): number {
  return lease.remainingSeconds > 0 ? lease.remainingSeconds : lease.ttlSeconds;
}
