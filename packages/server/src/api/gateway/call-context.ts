import type { Clock } from "@kvorum/base";
import type { Metadata, Peer } from "@kvorum/grpc";
import type { HttpResponse } from "../../shared/http/handler.ts";
import type { GatewayLimits } from "./limits.ts";
import type { LongJson } from "./long-json.ts";
import type { Route } from "./routes.ts";
import type { UnreadJson } from "./unread-json.ts";

/** Bytes of the calls' messages as gRPC would carry them. */
export interface Traffic {
  receivedBytes: number;
  sentBytes: number;
}

/** The context of a call made over HTTP. */
export interface CallContext {
  readonly route: Route;
  readonly metadata: Metadata;
  readonly peer: Peer;
  readonly response: HttpResponse;
  readonly clock: Clock;
  /** On `clock.nowMs`, or Infinity. */
  readonly deadlineMs: number;
  readonly limits: GatewayLimits;
  readonly traffic: Traffic;
  readonly longJson: LongJson;
  readonly unread: UnreadJson;
  /** The unary calls whose responses are being streamed. A call is removed when it is over. */
  readonly streamedResponses: Set<object>;
  /** Called when the call ends, for any reason. */
  readonly onOver: () => void;
}
