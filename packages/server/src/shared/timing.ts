import { serverLimits } from "./limits.ts";

/** The two Raft flags from which other intervals are derived. */
export interface RaftTiming {
  /** One tick. */
  readonly heartbeatIntervalMs: number;
  readonly electionTimeoutMs: number;
}

/** The election time-out in whole ticks, as the core counts it. */
export function electionTicksOf({ heartbeatIntervalMs, electionTimeoutMs }: RaftTiming): number {
  return Math.floor(electionTimeoutMs / heartbeatIntervalMs);
}

/**
 * How long a request may wait for consensus, in ms: a proposal, a linearizable read, a request to
 * another member. The base is for queues and disks; within two election time-outs a lost leader is
 * noticed and another elected. Source: etcd ServerConfig.ReqTimeout.
 */
export function requestTimeoutMsOf(timing: RaftTiming): number {
  const electionMs = electionTicksOf(timing) * timing.heartbeatIntervalMs;
  return serverLimits.requestTimeoutBaseMs + 2 * electionMs;
}

/**
 * What a new leader adds to every lease, in ms. Followers may elect it as soon as a firewall rejects
 * their connections to the old leader. That one keeps renewing leases until its second check of the
 * quorum, up to two election time-outs later. The tick allows for responses in flight.
 */
export function leaseExtensionMsOf(timing: RaftTiming): number {
  return 2 * timing.electionTimeoutMs + timing.heartbeatIntervalMs;
}

/**
 * The shortest lease: three halves of the election time-out, in whole seconds, rounded up.
 * Source: etcd NewServer, minTTL.
 */
export function minLeaseTtlSecondsOf(timing: RaftTiming): number {
  const ticks = Math.floor((3 * electionTicksOf(timing)) / 2);
  return Math.ceil((ticks * timing.heartbeatIntervalMs) / 1000);
}
