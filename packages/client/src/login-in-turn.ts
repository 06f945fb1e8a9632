import type { Clock } from "@kvorum/base";
import type { Call } from "./call.js";
import { asClientError } from "./client-error.js";
import { limits } from "./limits.js";

/**
 * Sends a login, and again to the next endpoint if there is no answer soon. Every call and every
 * renewal of a lease waits for the token, so a frozen member must not keep it. The last endpoint has
 * all the call's time, since checking a password may take long.
 * @param endpoints how many the call may choose from
 * @throws what `attempt` throws
 */
export async function loginInTurn<Response>(
  call: Call,
  { clock, endpoints }: { readonly clock: Clock; readonly endpoints: number },
  attempt: (call: Call) => Promise<Response>,
): Promise<Response> {
  for (let tried = 0; tried < endpoints - 1; tried++) {
    const waitMs = limits.firstLoginMs * 2 ** tried;
    const deadlineMs = clock.nowMs() + waitMs;
    if (deadlineMs >= (call.deadlineMs ?? Number.POSITIVE_INFINITY)) break;
    try {
      return await attempt({ ...call, deadlineMs, grpcDeadlineMs: clock.wallMs() + waitMs });
    } catch (error) {
      if (asClientError(error).code !== "DEADLINE_EXCEEDED") throw error;
    }
  }
  return await attempt(call);
}
