import type { Clock, Timer } from "@kvorum/base";
import type { Call } from "./call.js";
import { asClientError } from "./client-error.js";
import { limits } from "./limits.js";
import { listenForAbort, stopListening } from "./listen-for-abort.js";
import { mayRetry } from "./retries.js";

/**
 * Sends a login, and each `limits.nextLoginMs` without an answer to one more endpoint. Every call and
 * every renewal of a lease waits for the token, so a frozen member must not keep it. Earlier attempts
 * go on until there is an answer, since checking a password may take long.
 * @param endpoints how many the call may choose from
 * @throws what `attempt` throws; that an endpoint is unavailable only if no other attempt is open
 */
export function loginInTurn<Response>(
  call: Call,
  { clock, endpoints }: { readonly clock: Clock; readonly endpoints: number },
  attempt: (call: Call) => Promise<Response>,
): Promise<Response> {
  if (endpoints === 1 || call.signal?.aborted) return attempt(call);
  const over = new AbortController();
  const giveUp = () => over.abort(call.signal?.reason);
  listenForAbort(call.signal, giveUp);
  let timer: Timer | undefined;
  let open = 0;
  return new Promise<Response>((resolve, reject) => {
    const send = (left: number): void => {
      if (left > 1) timer = clock.after(limits.nextLoginMs, () => send(left - 1));
      open++;
      attempt({ ...call, signal: over.signal }).then(resolve, (error: unknown) => {
        const failure = asClientError(error);
        const isLocal = mayRetry(failure, "read") || failure.refusal === "notSupportedForLearner";
        if (--open === 0 || !isLocal) reject(error);
      });
    };
    send(endpoints);
  }).finally(() => {
    timer?.clear();
    stopListening(call.signal, giveUp);
    over.abort();
  });
}
