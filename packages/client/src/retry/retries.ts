// The retry policy for failed requests.
import { Status } from "@kvorum/grpc/wire";
import { type ClientError, deadlineError } from "../client-error.ts";
import type { CallOptions } from "../client-options.ts";

/**
 * Whether a failed request may be retried. A "read" is retried whenever its server was unavailable.
 * A "write" is retried only if it was certainly never sent, or was refused by a learner or for lack
 * of a leader.
 */
export type Safety = "read" | "write";

export function mayRetry(error: ClientError, safety: Safety): boolean {
  if (error.code !== "UNAVAILABLE") return false;
  return error.isUnsent || safety === "read" || error.refusal === "noLeader";
}

const IS_PATIENT = Symbol("is patient");

/**
 * The options of a request that begins a long wait, such as that for a lock. Like a watch, it waits
 * for a server indefinitely, unless the client has a time limit.
 */
export function withPatience(signal: AbortSignal | undefined): CallOptions {
  return Object.assign({ [IS_PATIENT]: true }, { signal });
}

export function isPatient(options: CallOptions): boolean {
  return Object.hasOwn(options, IS_PATIENT);
}

/** Whether a member refused for a transient reason, and certainly did nothing. */
export function isTransientRefusal({ refusal }: ClientError): boolean {
  return refusal === "noLeader" || refusal === "tooManyRequests" || refusal === "proposalDropped";
}

/**
 * Whether a call's status shows that the cluster serves. Other codes may come from a member without a
 * leader, from a learner, or from the transport itself.
 */
export function isServed(code: number): boolean {
  return code === Status.OK || code === Status.NOT_FOUND || code === Status.OUT_OF_RANGE;
}

/** Whether a call was ended by its deadline, or by a signal of `AbortSignal.timeout`. */
export function hasTimedOut(code: number, signal: AbortSignal | undefined): boolean {
  const isBySignal = code === Status.CANCELLED && signal?.reason?.name === "TimeoutError";
  return isBySignal || code === Status.DEADLINE_EXCEEDED;
}

/** If the deadline passed during retries, gives the last refusal as the error's cause. */
export function whyLate(error: ClientError, refusal: ClientError | undefined): ClientError {
  const isLate = error.code === "DEADLINE_EXCEEDED" && refusal !== undefined;
  return isLate ? deadlineError(refusal) : error;
}
