import { apiErrorText } from "@kvorum/api";
import { hexId } from "@kvorum/base";
import { type Client, ClientError, type ResponseHeader } from "@kvorum/client";
import { CtlError, errorText } from "../../../cli/ctl-error.ts";

export type Identity = Pick<ResponseHeader, "clusterId" | "memberId">;

/** An endpoint at which a member has responded. */
export interface MemberLink extends Identity {
  readonly endpoint: string;
  readonly client: Client;
}

/**
 * Every response is checked, since a proxy may pass each call to another member.
 * @throws Error if the response is not from the expected member
 */
export function verified<Response extends { readonly header: Identity }>(
  expected: Identity,
  response: Response,
): Response {
  const { clusterId, memberId } = response.header;
  if (clusterId !== expected.clusterId) {
    throw new Error(`a member of another cluster, ${hexId(clusterId)}, responds`);
  }
  if (memberId !== expected.memberId) {
    throw new Error(`another member, ${hexId(memberId)}, responds`);
  }
  return response;
}

/** Why a call failed. For a timeout that is the last refusal, if there was one. */
export function reasonOf(error: unknown): string {
  if (!(error instanceof ClientError)) return errorText(error);
  if (error.code !== "DEADLINE_EXCEEDED") return error.message;
  return error.cause instanceof ClientError ? error.cause.message : "no response in time";
}

export function isLearnersRefusal(error: unknown): boolean {
  return reasonOf(error) === apiErrorText("notSupportedForLearner");
}

/** Ends the command if every error refuses the user, since waiting would not help. */
export function rethrowRefusedUser(errors: readonly unknown[]): void {
  const refusals = ["authFailed", "userEmpty", "permissionDenied"];
  const isRefusal = (error: unknown) =>
    error instanceof ClientError && refusals.includes(error.refusal ?? "");
  if (!errors.every(isRefusal)) return;
  const remedy = "check cluster needs a --user with the root role";
  throw new CtlError("error", `${reasonOf(errors[0])}; ${remedy}`);
}
