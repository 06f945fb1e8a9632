// How long the steps of a join wait.
import { requestTimeoutMsOf } from "../../../shared/timing.ts";
import { peerLimits } from "../../peer/limits.ts";

type Timing = Parameters<typeof requestTimeoutMsOf>[0];

export const joinTiming = {
  /** Between two attempts of any step. */
  retryMs: 250,
  /** For a member to say whether it is empty. Source: the time-out of a dial. */
  presenceMs: ({ electionTimeoutMs }: Timing) => peerLimits.dialTimeoutBaseMs + electionTimeoutMs,
  /** For a request to join, which may take a read and several proposals. */
  admissionMs: (timing: Timing) => 2 * requestTimeoutMsOf(timing),
  /**
   * No cluster is founded until none has called for this long. A running member dials an absent one
   * ten times a second, but its last dial may first have to time out.
   */
  quietMs: ({ electionTimeoutMs }: Timing) => peerLimits.dialTimeoutBaseMs + 3 * electionTimeoutMs,
  /**
   * A running member may dial a name's former address for this long, and so call nobody.
   * Source: the TTL of CoreDNS's cache in Kubernetes.
   */
  dnsCacheMs: 30_000,
} as const;
