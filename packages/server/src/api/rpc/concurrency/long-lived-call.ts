import {
  ApiError,
  type ApiErrorName,
  apiError,
  apiErrorName,
  apiErrorText,
  type DecodableType,
  decodeMessage,
} from "@kvorum/api";
import { lastingCopy } from "@kvorum/base";
import {
  type Method,
  Status,
  type StatusCode,
  type StreamCall,
  type UnaryCall,
} from "@kvorum/grpc";
import { failWith } from "../call/guard.ts";
import type { OpenStreams } from "../call/open-streams.ts";
import type { Caller } from "./local-client.ts";

/** The caller of a long-lived call. */
export interface LongLivedCaller extends Caller {
  /** Aborted with an ApiError when nobody waits for the response any more, or the member stops. */
  readonly signal: AbortSignal;
}

/**
 * A unary method that makes several requests to this member and may wait for other clients in
 * between. Errors from `serve` are reported as in etcd; see `asLocalError`.
 * @param openStreams ends the call when the member stops; undefined for a call that ends by itself,
 * which is drained instead
 * @param serve returns the encoded response; it owns the request and the bytes in it
 */
export function longLivedUnary<Request>(
  requestType: DecodableType<Request>,
  openStreams: OpenStreams | undefined,
  serve: (request: Request, caller: LongLivedCaller) => Promise<Uint8Array>,
): Method {
  return {
    kind: "unary",
    handle: (call, message) => {
      const request = decodeMessage(requestType, lastingCopy(message));
      const abort = new AbortController();
      const waiting = {
        fail: (code: StatusCode, text: string) => abort.abort(new ApiError(code, text)),
      };
      openStreams?.add(waiting, { needsLeader: false });
      serve(request, longLivedCaller(call, abort))
        .then((response) => call.respond(response))
        .catch((error: unknown) => {
          const isOwn = error === abort.signal.reason;
          failWith(call, isOwn ? error : asLocalError(error));
        })
        .finally(() => openStreams?.delete(waiting));
    },
  };
}

/** The caller of `call`, with the signal of `abort`. Cancelling the call aborts it. */
export function longLivedCaller(
  call: UnaryCall | StreamCall,
  abort = new AbortController(),
): LongLivedCaller {
  call.onCancel = () => abort.abort(apiError("contextCanceled"));
  return { metadata: call.metadata, peer: call.peer, via: call.path, signal: abort.signal };
}

/**
 * The error as an etcd client would get it. etcd's lock and election services call the server
 * through the Go client, which strips the gRPC code from errors whose text it recognizes. Those
 * errors reach the caller as UNKNOWN.
 */
function asLocalError(error: unknown): unknown {
  if (!(error instanceof ApiError) || KEEPING_THEIR_CODE.has(error.message)) return error;
  // The Go client doesn't know the texts of Kvorum's own limits either.
  if (error.code === Status.RESOURCE_EXHAUSTED && !apiErrorName(error.message)) return error;
  return new ApiError(Status.UNKNOWN, error.message, { cause: error });
}

/** Errors that etcd's Go client doesn't recognize. Source: errStringToError of etcd's rpctypes. */
const UNKNOWN_TO_THE_CLIENT: readonly ApiErrorName[] = [
  "canceled",
  "contextCanceled",
  "deadlineExceeded",
  "timeoutWaitApplied",
];

const KEEPING_THEIR_CODE: ReadonlySet<string> = new Set(UNKNOWN_TO_THE_CLIENT.map(apiErrorText));
