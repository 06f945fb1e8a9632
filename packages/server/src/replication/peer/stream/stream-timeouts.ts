import { peerLimits } from "../limits.ts";

/**
 * How long a stream between members may stall (--raft-read-timeout, --raft-write-timeout). All
 * members of a cluster should use the same values: each derives the interval of its link heartbeats
 * from its own read time-out.
 */
export interface StreamTimeouts {
  /** A stream on which nothing arrives for this long is given up. */
  readonly readMs: number;
  /** A write that the far end does not take for this long ends the stream. */
  readonly writeMs: number;
}

export const defaultStreamTimeouts: StreamTimeouts = {
  readMs: peerLimits.streamReadTimeoutMs,
  writeMs: peerLimits.streamWriteTimeoutMs,
};

/** Period of the link heartbeats. */
export function linkHeartbeatMs({ readMs }: StreamTimeouts): number {
  return Math.round(readMs / peerLimits.linkHeartbeatsPerReadTimeout);
}
