// The one hook on the request path. diagnostics/ implements it.
import type { ApiError, etcdserverpb, RawResponse } from "@kvorum/api";
import type { StatusCode, UnaryCall } from "@kvorum/grpc";
import type { AppliedResponse } from "../../../state-machine/apply/applied-response.ts";

/** Creates a record for each call, which the guard stores in the call's `state`. */
export interface CallHook {
  /**
   * The name by which a client is counted and limited: its user, else the common name of its
   * certificate, else its address. A token that this member has not verified yet names no user.
   */
  clientOf(call: Pick<HookedCall, "peer" | "metadata">): string;
  /** For calls from clients. @param path "/package.Service/Method" */
  forMethod(path: string): MethodHook;
  /**
   * For a request that the member makes to itself for a lock, an election or the v2 API.
   * @param via the path of the client's own call
   * @returns undefined if nothing needs to know of it
   */
  beginLocal(call: UnaryCall, request: Buffer, via: string | undefined): CallRecord | undefined;
}

export interface MethodHook {
  /** @param request undefined for a stream */
  begin(call: HookedCall, request: Buffer | undefined): CallRecord;
}

/** What the hook reads of a call. */
export type HookedCall = Pick<UnaryCall, "peer" | "metadata" | "cancelled">;

/** Receives the events of one call. No method throws. */
export interface CallRecord {
  /** The rates keep their account of the call here, which is faster than in a map. */
  ticket: unknown;
  /** A message of a stream arrived. @param bytes its size, if the message only stands for it */
  received(message: Buffer, bytes?: number): void;
  sent(bytes: number): void;
  /** The request is with the proposer, so `applied` or `failed` follows even if the client leaves. */
  proposed(): void;
  applied(response: AppliedResponse): void;
  failed(error: ApiError): void;
  /** The key-value response that is about to be sent. */
  responded(response: RawResponse): void;
  /** Replaces `responded` for a range of one key. */
  found(count: number): void;
  /** The call has watchers until it ends. */
  watches(watchers: Watchers): void;
  /** A watch was denied, which doesn't end its stream. */
  watchDenied(request: etcdserverpb.WatchCreateRequest, error: ApiError): void;
  /** @param message the status message; empty for OK and for a cancellation */
  ended(code: StatusCode, message: string, tookMs: number): void;
}

export interface Watchers {
  /** The first key of each open watcher, one character per byte. */
  watchedKeys(): Iterable<string>;
}

/** The call's record; undefined if it has none. */
export function recordOf(call: { readonly state: unknown }): CallRecord | undefined {
  return call.state as CallRecord | undefined;
}
