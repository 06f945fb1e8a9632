import type { CallOptions as GrpcCallOptions, Client as GrpcClient } from "@grpc/grpc-js";

/** The state of a call in flight, across all its attempts. */
export interface Call {
  readonly endpoint: string | undefined;
  readonly metadata: Readonly<Record<string, string>>;
  readonly signal: AbortSignal | undefined;
  /** On the monotonic clock. */
  readonly deadlineMs: number | undefined;
  /** The same deadline on the wall clock, which gRPC needs. */
  readonly grpcDeadlineMs: number | undefined;
  readonly dialDeadlineMs: number;
  /** Failed attempts that may have reached a server. Others are retried until the deadline. */
  failedTries: number;
  /** It has passed the `RetryThrottle`, so it was refused like the calls that wait there. */
  hasWaited?: boolean;
  /** The channel of its latest attempt. */
  channel?: GrpcClient | undefined;
  /** For a `hedged` request: whether another attempt is in flight on that channel. */
  readonly isBusy?: (channel: GrpcClient) => boolean;
}

export function grpcOptions(call: Call): GrpcCallOptions {
  return call.grpcDeadlineMs === undefined ? {} : { deadline: call.grpcDeadlineMs };
}
