import type { ApiErrorName, RawResponse } from "@kvorum/api";
import type { UnaryCall } from "@kvorum/grpc";
import { refuse } from "../auth/auth-applier.js";
import { type AuthInfo, NOBODY } from "../auth/auth-info.js";
import type { AuthStore } from "../auth/auth-store.js";
import type { Identities } from "./identities.js";
import type { Replier } from "./reply.js";

/**
 * Serves a read with authentication on: the caller is asked for, then what the caller may read, and
 * the answer is given only if users and roles are still the same when it is there. Source: etcd's
 * doSerialize.
 * @throws ApiError
 */
export function answerPermitted(
  call: UnaryCall,
  context: {
    readonly auth: AuthStore;
    readonly identities: Identities;
    readonly replier: Replier;
    readonly refusal: (who: AuthInfo) => ApiErrorName | undefined;
    /** Reads, now or later, and fails the call itself with what comes later. */
    readonly read: (answer: (response: RawResponse) => void) => void;
  },
): void {
  const { auth, identities, replier, refusal, read } = context;
  identities.identify(call, (who = NOBODY) => {
    refuse(refusal(who));
    read((response) => {
      refuse(auth.staleRefusal(who));
      replier.respond(call, response);
    });
  });
}
