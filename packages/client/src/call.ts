import type { CallOptions as GrpcCallOptions, Client as GrpcClient } from "@grpc/grpc-js";

/** A call under way, over all its attempts. */
export interface Call {
  readonly endpoint: string | undefined;
  readonly metadata: Readonly<Record<string, string>>;
  readonly signal: AbortSignal | undefined;
  /** On the monotonic clock. */
  readonly deadlineMs: number | undefined;
  /** The same by the wall clock, which is the one gRPC asks for. */
  readonly grpcDeadlineMs: number | undefined;
  readonly dialDeadlineMs: number;
  /** Of those that may have reached a server; others go on until the time is up. */
  failedTries: number;
  /** It has passed the `RetryLine`, so it was refused like those that wait there. */
  hasWaited?: boolean;
  /** That of its latest attempt. */
  channel?: GrpcClient | undefined;
  /** Of a `hedged` request: whether another attempt is open on that channel. */
  readonly isBusy?: (channel: GrpcClient) => boolean;
}

export function grpcOptions(call: Call): GrpcCallOptions {
  return call.grpcDeadlineMs === undefined ? {} : { deadline: call.grpcDeadlineMs };
}
