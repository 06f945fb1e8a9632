import type { StatusCode } from "@kvorum/grpc";
import type { HookedCall } from "../../../api/rpc/call/call-hook.ts";
import type { ObservedMethod } from "../observed-method.ts";

/** Makes a span for each sampled call. This file has only types, so it doesn't load the SDK. */
export interface CallTracer {
  /** @returns undefined if the call is not sampled */
  begin(method: ObservedMethod, call: HookedCall): CallSpan | undefined;
  /** Exports the remaining spans. It never rejects, and gives up on an unreachable collector. */
  close(): Promise<void>;
}

export interface CallSpan {
  end(code: StatusCode, message: string): void;
}
