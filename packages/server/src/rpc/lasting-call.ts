import {
  ApiError,
  type ApiErrorName,
  apiError,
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
import { failWith } from "./guard.js";
import type { Caller } from "./local-client.js";
import type { OpenStreams } from "./open-streams.js";

/** Who asked, and until when. */
export interface LastingCaller extends Caller {
  /** Aborted when nobody waits for the answer any more, or a stop ends the call; with an ApiError. */
  readonly signal: AbortSignal;
}

/**
 * A unary method that makes several requests to this member and may wait for other clients in
 * between. Errors from `serve` are reported as in etcd; see `asLocalError`.
 * @param openStreams ends it at a stop; undefined for a call that ends by itself, and is drained
 * @param serve returns the encoded reply; it owns the request and the bytes in it
 */
export function lastingUnary<Request>(
  requestType: DecodableType<Request>,
  openStreams: OpenStreams | undefined,
  serve: (request: Request, caller: LastingCaller) => Promise<Uint8Array>,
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
      serve(request, lastingCaller(call, abort))
        .then((reply) => call.respond(reply))
        .catch((error: unknown) => {
          const isOwn = error === abort.signal.reason;
          failWith(call, isOwn ? error : asLocalError(error));
        })
        .finally(() => openStreams?.delete(waiting));
    },
  };
}

/** The caller of a call, whose signal is that of `abort`. */
export function lastingCaller(
  call: UnaryCall | StreamCall,
  abort = new AbortController(),
): LastingCaller {
  call.onCancel = () => abort.abort(apiError("contextCanceled"));
  return { metadata: call.metadata, peer: call.peer, signal: abort.signal };
}

/**
 * The error as an etcd client would get it. etcd's lock and election services call the server
 * through the Go client, which strips the gRPC code from errors whose text it recognizes. Those
 * errors reach the caller as UNKNOWN.
 */
function asLocalError(error: unknown): unknown {
  if (!(error instanceof ApiError) || KEEPING_THEIR_CODE.has(error.message)) return error;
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
