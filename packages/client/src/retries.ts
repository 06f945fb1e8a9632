// When a request that has failed is sent again.
import { status } from "@grpc/grpc-js";
import { type ClientError, deadlineError } from "./client-error.js";

/**
 * Whether a request may be sent again after it failed. A "read" may whenever its server was
 * unavailable. A "write" may only when it surely never left this process, or was refused by a learner
 * or for want of a leader.
 */
export type Safety = "read" | "write";

export function mayRetry(error: ClientError, safety: Safety): boolean {
  if (error.code !== "UNAVAILABLE") return false;
  return error.isUnsent || safety === "read" || error.refusal === "noLeader";
}

/** Whether a member has refused for a reason that passes by itself, and has surely done nothing. */
export function isTurnedAway({ refusal }: ClientError): boolean {
  return refusal === "noLeader" || refusal === "tooManyRequests" || refusal === "proposalDropped";
}

/**
 * Whether a call's status shows that the cluster serves. Other codes may come from a member without a
 * leader, from a learner, or from grpc-js itself.
 */
export function isAnswer(code: status): boolean {
  return code === status.OK || code === status.NOT_FOUND || code === status.OUT_OF_RANGE;
}

/** Whether a call was ended by its deadline, or by a signal of `AbortSignal.timeout`. */
export function hasTimedOut(code: status, signal: AbortSignal | undefined): boolean {
  const isBySignal = code === status.CANCELLED && signal?.reason?.name === "TimeoutError";
  return isBySignal || code === status.DEADLINE_EXCEEDED;
}

/** A deadline that passed while an attempt waited for a connection: the last refusal says why. */
export function whyLate(error: ClientError, refusal: ClientError | undefined): ClientError {
  const isLate = error.code === "DEADLINE_EXCEEDED" && refusal !== undefined;
  return isLate ? deadlineError(refusal) : error;
}
